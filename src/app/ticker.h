// The timer of a process for what no connection drives: the deadlines of waiting writes, and housekeeping.
//
// Thread rule: made and destroyed on a thread that is none of the loops.
#pragma once

#include <atomic>
#include <functional>

#include "async/scope.h"
#include "core/time.h"
#include "io/io_loop.h"

namespace armazem {

class Ticker {
 public:
  // Called on the loop a few times per second. Longer work goes into the scope.
  using Tick = std::function<void(TaskScope&, MonotonicTime)>;

  // `loop` and `time` must outlive it.
  Ticker(io::IoLoop& loop, const TimeSource& time, Tick tick);
  // Blocks until the last tick and the work in its scope have ended.
  ~Ticker();

  // Ticks more often from now on, so that the process ends sooner.
  void hurry() noexcept { hurrying_.store(true); }

 private:
  Task<void> run(io::IoLoop& loop);

  const TimeSource& time_;
  const Tick tick_;
  std::atomic<bool> hurrying_{false};
  std::atomic<bool> ending_{false};
  BackgroundTasks running_;
};

}  // namespace armazem
