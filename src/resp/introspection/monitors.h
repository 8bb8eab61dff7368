// Takes the commands of this process to the connections that have sent MONITOR.
//
// The planner shows each command when it adds it to a run. The line is rendered once, and queued for every loop that has
// a monitor. A coroutine on that loop appends the lines to the monitors' outputs. No command waits for a monitor: one
// that would miss a line is disconnected. Without a monitor, a command costs one load.
//
// Thread rule: made and destroyed on a thread that is none of the loops. The rest is called on the session's loop.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "async/scope.h"
#include "io/io_loop.h"
#include "resp/session/session.h"

namespace armazem::resp {

class Monitors {
 public:
  // `loops` must outlive the monitors.
  explicit Monitors(io::LoopGroup& loops);
  Monitors(const Monitors&) = delete;
  Monitors& operator=(const Monitors&) = delete;
  ~Monitors();

  // Returns false if there are `monitors_max` already. The session gets lines until its member `monitor` is reset.
  [[nodiscard]] bool add(Session& session);

  [[nodiscard]] bool any() const noexcept { return count_.load(std::memory_order_relaxed) > 0; }
  void show(const Session& sender, const Command& command, Arguments arguments) {
    if (any()) queue(sender, command, arguments);
  }

 private:
  friend class Monitor;
  class OnLoop;

  void queue(const Session& sender, const Command& command, Arguments arguments);

  std::atomic<std::size_t> count_{0};
  std::vector<std::unique_ptr<OnLoop>> on_loops_;
  BackgroundTasks delivering_;
};

}  // namespace armazem::resp
