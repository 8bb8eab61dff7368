// The time of a server that shares its store with others: the machine's clock, as long as that agrees with the store's.
//
// It decides when values expire and how old a write is; versions have the finer core/time_bounds.h. A machine's clock
// that is off by more than `tolerance` is not used. The time then goes on by the monotonic clock, which also covers a
// jump between two readings of the store's clock.
//
// A jump of the store's clock is followed only if the machine's clock confirms it. At the first reading nothing tells
// which of the two is right, and the store's counts, because all servers share it.
//
// Thread rule: `observe` by one thread at a time, the rest from any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "core/time.h"

namespace armazem {

class AgreedTime final : public TimeSource {
 public:
  static constexpr std::chrono::milliseconds tolerance{1'000};
  // The store read its clock at an unknown moment of the round trip. That must not look like a jump.
  static constexpr std::chrono::milliseconds round_trip_max = tolerance / 2;

  // `machine` must outlive it. `test_offset` is added to the result, so it is never corrected.
  explicit AgreedTime(const TimeSource& machine, std::chrono::milliseconds test_offset = {}) noexcept
      : machine_(machine), test_offset_ms_(test_offset.count()) {}

  [[nodiscard]] std::uint64_t wall_ms() const noexcept override;
  [[nodiscard]] MonotonicTime now() const noexcept override { return machine_.now(); }

  // The store has just answered with `store_ms`. False: the answer took too long to be of use.
  bool observe(std::uint64_t store_ms, MonotonicTime asked) noexcept;

  // How far the machine's clock is ahead of the agreed time; negative if it is behind. 0 while it is used.
  [[nodiscard]] std::int64_t machine_error_ms() const noexcept;
  // The same against the store's clock at the last reading, whichever of the two is wrong. 0 within the tolerance.
  [[nodiscard]] std::int64_t difference_ms() const noexcept { return difference_ms_.load(std::memory_order_relaxed); }

 private:
  static constexpr std::int64_t unknown = INT64_MIN;

  [[nodiscard]] std::int64_t error_of(std::int64_t machine_ms) const noexcept;

  const TimeSource& machine_;
  const std::int64_t test_offset_ms_;
  std::atomic<std::int64_t> origin_ms_{unknown};  // the agreed time at which the monotonic clock showed 0
  std::atomic<std::int64_t> difference_ms_{0};
};

}  // namespace armazem
