// The feed of one process, as adapters/postgres/postgres_feed.h describes it. It reads the store's log some time after a
// notification, which may be lost, or at its next poll. Without demand it gives up its position. Now and then it loses it.
#pragma once

#include <cstddef>
#include <optional>

#include "adapters/common/feed_events.h"
#include "simulation/store_server.h"

namespace armazem::sim {

class SimulatedFeed final : public FeedWithListeners {
 public:
  // `server` must keep a log. `link` is that of the process to the store.
  SimulatedFeed(World& world, StoreServer& server, Process& process, Link& link);

  Task<Result<void>> ready(Deadline deadline) override;

 private:
  void add_demand() noexcept override;
  void remove_demand() noexcept override { --demands_; }

  Task<void> poll();
  void read_soon();
  void read();

  World& world_;
  StoreServer& server_;
  Process& process_;
  Link& link_;
  std::size_t demands_ = 0;
  std::optional<std::size_t> position_;
};

}  // namespace armazem::sim
