// The feed of a store that only this process uses: the write step delivers its own events after the commit.
#pragma once

#include <atomic>
#include <cstddef>

#include "adapters/common/feed_events.h"

namespace armazem {

class LocalFeed final : public FeedWithListeners {
 public:
  Task<Result<void>> ready(Deadline /*deadline*/) override { return Task<Result<void>>(Result<void>()); }

  // Call it when reads see the commit, and in the order of the commits.
  //
  // A waiter makes its demand and then reads; we commit and then ask for the demand. Both sides change the counter, so
  // either we see the demand, or the waiter sees the commit.
  void deliver(FeedEvents& events) {
    if (!events.empty() && demands_.fetch_add(0) > 0) tell_listeners(events.all());
    events.clear();
  }

 private:
  void add_demand() noexcept override { ++demands_; }
  void remove_demand() noexcept override { --demands_; }

  std::atomic<std::size_t> demands_{0};
};

}  // namespace armazem
