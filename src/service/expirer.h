// Lets the store announce expiries and release their values (core/sweep.h), and guards that against a wrong clock.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>

#include "core/clock_guard.h"
#include "core/metrics.h"
#include "ports/store.h"

namespace armazem {

struct ExpirerOptions {
  std::chrono::milliseconds interval{100};  // so that watches hear of an expiry within a second
  std::chrono::milliseconds interval_after_error{2'000};
  std::size_t step = 500;  // records; writes wait for a step at most
  // While records remain, each step is twice as large as the last, up to this size. It is meant for a store that lets
  // writes pass within a step.
  std::size_t step_max = step;
  std::chrono::milliseconds turn{1'000};
  std::chrono::milliseconds clock_trusted_after = limits::clock_trusted_after;
  bool has_queue = true;  // see SweepTime
};

// Thread rule: one executor. `due` and `run` are called by the loop that owns the timer.
class Expirer {
 public:
  using Tell = std::function<void(const ClockGuard::Finding&)>;

  // Both must outlive the expirer. `tell` learns what the store's clock did.
  Expirer(Store& store, const TimeSource& time, ExpirerOptions options, Tell tell)
      : store_(store), time_(time), options_(options), tell_(std::move(tell)), guard_(options.clock_trusted_after) {}

  [[nodiscard]] bool due(MonotonicTime now) const noexcept { return !running_ && now >= next_; }
  // Steps until nothing is left or the turn is over. Writes go between the steps.
  Task<void> run();
  // Lets the turn begin again. So the sweep never pauses while it is behind, and still ends when its timer stops.
  void extend_turn(MonotonicTime now) noexcept { turn_end_ = now + options_.turn; }

  [[nodiscard]] const ClockGuard& guard() const noexcept { return guard_; }
  // Returns whether the last step has failed. Values may then expire without an announcement.
  [[nodiscard]] bool is_failing() const noexcept { return is_failing_; }

 private:
  Store& store_;
  const TimeSource& time_;
  const ExpirerOptions options_;
  const Tell tell_;
  ClockGuard guard_;
  MonotonicTime next_ = MonotonicTime::min();
  MonotonicTime turn_end_;
  bool running_ = false;
  bool is_failing_ = false;
  std::atomic<std::uint64_t> lag_ms_{0};
  Reading lag_{"armazem_sweep_lag_seconds",
               "How long the oldest record that the sweep found had been due. It grows while the sweep fails.",
               [this] { return static_cast<double>(lag_ms_) / 1000; }};
  Counter announced_{"armazem_expired_total", "Values whose expiry was announced."};
  Gauge doubted_{"armazem_clock_doubted_seconds",
                 "How far the store's clock is ahead of the time by which values are destroyed."};
};

}  // namespace armazem
