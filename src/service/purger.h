// Removes old tombstones in small steps.
#pragma once

#include <chrono>

#include "core/clock_guard.h"
#include "core/limits.h"
#include "core/metrics.h"
#include "core/time.h"
#include "ports/store.h"

namespace armazem {

struct PurgeOptions {
  std::chrono::milliseconds retention = limits::retention_default;
  std::chrono::milliseconds interval{60'000};
  std::size_t step = 500;  // records; writes wait for a step at most
  std::chrono::milliseconds turn{100};  // half of the time between two looks at the timer; writes get the rest
};

// Thread rule: one executor. `due` and `run` are called by the loop that owns the timer.
class Purger {
 public:
  // With a `guard`, which belongs to the same executor, age is counted by the trusted time.
  Purger(Store& store, const TimeSource& time, PurgeOptions options, const ClockGuard* guard = nullptr) noexcept
      : store_(store), time_(time), options_(options), guard_(guard), next_(time.now() + options.interval) {}

  [[nodiscard]] bool due(MonotonicTime now) const noexcept {
    return !running_ && now >= next_ && (guard_ == nullptr || guard_->limit(now));
  }
  // Steps until nothing is left or the turn is over. The next turn is due at once while there is more, else after the
  // interval. An error ends the turn, and the next one comes after the interval.
  Task<void> run();

 private:
  Store& store_;
  const TimeSource& time_;
  const PurgeOptions options_;
  const ClockGuard* const guard_;
  MonotonicTime next_;
  bool running_ = false;
  Counter removed_{"armazem_purged_total", "Old tombstones and expired records removed."};
};

}  // namespace armazem
