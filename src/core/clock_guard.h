// The trusted time: the store's clock, as long as that advances as fast as the time of this process does.
//
// Values are only destroyed by the trusted time. When the clock jumps ahead, the trusted time goes on from where it was.
// It follows the jump once the clock has kept its new time for `trusted_after`. The store notes the trusted time now
// and then, so a jump between two starts counts, too. It looks the same as a long stop, which then only delays the
// release of space.
//
// Thread rule: one thread at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "core/limits.h"
#include "core/time.h"

namespace armazem {

// What a store makes of its clock. `noted_ms`: the trusted time that it noted last, 0 if it never did. `limit_ms`: of
// ClockGuard::limit.
[[nodiscard]] std::uint64_t trusted_time(std::uint64_t clock_ms, std::uint64_t noted_ms,
                                         std::optional<std::uint64_t> limit_ms) noexcept;
// Whether the store should note the trusted time again.
[[nodiscard]] bool note_is_due(std::uint64_t trusted_ms, std::uint64_t noted_ms) noexcept;

class ClockGuard {
 public:
  explicit ClockGuard(std::chrono::milliseconds trusted_after = limits::clock_trusted_after) noexcept
      : trusted_after_(trusted_after) {}

  // What the store said, at some moment between `asked` and `answered`.
  struct Reading {
    std::uint64_t clock_ms = 0;
    std::uint64_t trusted_ms = 0;
    MonotonicTime asked;
    MonotonicTime answered;
  };
  struct Finding {
    enum class Kind : std::uint8_t {
      nothing,
      ahead_at_start,  // of the time that the store noted last
      jumped_ahead,
      jumped_back,
      corrected,  // it was ahead, and agrees with the trusted time again
      accepted,  // it was ahead, and is trusted from now on
    };
    Kind kind = Kind::nothing;
    std::uint64_t by_ms = 0;
  };
  Finding observe(const Reading& reading) noexcept;

  // The latest time that the clock can show now without a jump. nullopt: before the first reading.
  [[nodiscard]] std::optional<std::uint64_t> limit(MonotonicTime now) const noexcept;
  // How far the clock is ahead of the trusted time.
  [[nodiscard]] std::uint64_t doubted_ms() const noexcept { return doubt_ ? doubt_->ahead_ms : 0; }
  [[nodiscard]] std::chrono::milliseconds trusted_after() const noexcept { return trusted_after_; }

 private:
  struct Anchor {
    std::uint64_t trusted_ms;
    MonotonicTime at;
  };
  struct Doubt {
    std::uint64_t ahead_ms;
    MonotonicTime since;
  };
  [[nodiscard]] std::uint64_t expected(MonotonicTime now) const noexcept;

  const std::chrono::milliseconds trusted_after_;
  std::optional<Anchor> anchor_;
  std::optional<Doubt> doubt_;
};

}  // namespace armazem
