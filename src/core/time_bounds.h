// The earliest and the latest time that the clock of a shared store can show now (docs/design/versions.md).
//
// The store reads its clock between a question and its answer, so each reading is an interval. Between readings, the
// interval moves with the monotonic clock, and widens by the drift that two clocks can have.
//
// The store's clock can step, as it does in a failover, and servers notice that at different moments. So the bounds
// also include every interval of the last `hold`. A larger step than `step_max` is followed only if the machine's clock
// confirms it, as in core/agreed_time.h. Otherwise the time is disputed: either the store's clock has jumped, or both
// clocks of this machine have stood still.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "core/mutex.h"
#include "core/time.h"

namespace armazem {

class TimeBounds {
 public:
  // Both ends are Unix microseconds.
  struct Interval {
    std::int64_t earliest = 0;
    std::int64_t latest = 0;
  };

  // Before the first reading, the machine's clock is assumed to be this close to the store's.
  static constexpr std::chrono::microseconds step_max = std::chrono::seconds(1);
  static constexpr std::chrono::seconds hold{10};
  // Quartz clocks differ by much less. Spanner assumes the same figure.
  static constexpr std::int64_t drift_per_million = 200;
  // This keeps writes usable during a long outage of the store. It is reached after about 20 minutes.
  static constexpr std::chrono::microseconds drift_max = std::chrono::milliseconds(250);
  // The first readings wait for connections. They are not held, because they would slow every write down.
  static constexpr int first_readings = 4;

  // `machine` must outlive it. `test_offset` is added to the result, so it is never corrected.
  explicit TimeBounds(const TimeSource& machine, std::chrono::milliseconds test_offset = {}) noexcept
      : machine_(machine), test_offset_(test_offset) {}

  [[nodiscard]] Interval now() const noexcept;
  // The store has just answered with `store_us`.
  void observe(std::uint64_t store_us, MonotonicTime asked);
  // It counts no further than `first_readings`.
  [[nodiscard]] int readings() const noexcept;
  // Whether the store has just shown a time that is not followed.
  [[nodiscard]] bool is_disputed() const noexcept;

 private:
  // All intervals below are origins: the store's time at which the monotonic clock showed 0.
  struct Held {
    MonotonicTime since;
    Interval origin;
  };

  [[nodiscard]] Interval by_machine(MonotonicTime now) const noexcept;
  [[nodiscard]] Interval with_drift(MonotonicTime now) const noexcept REQUIRES(mutex_);
  void remember(Interval origin, MonotonicTime now) REQUIRES(mutex_);

  const TimeSource& machine_;
  const std::chrono::microseconds test_offset_;
  mutable Mutex mutex_;
  int readings_ GUARDED_BY(mutex_) = 0;
  Interval origin_ GUARDED_BY(mutex_);
  MonotonicTime read_at_ GUARDED_BY(mutex_);
  MonotonicTime disputed_until_ GUARDED_BY(mutex_) = MonotonicTime::min();
  std::deque<Held> held_ GUARDED_BY(mutex_);  // One for each second, the oldest first.
  Interval all_held_ GUARDED_BY(mutex_);
};

}  // namespace armazem
