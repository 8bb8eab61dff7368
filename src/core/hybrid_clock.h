// Hybrid logical clock (Kulkarni, Demirbas et al., "Logical Physical Clocks", 2014) that stamps versions.
//
// It never goes back, and no client moves it. Servers that share a store stamp with the latest time that the store's
// clock can show, and answer a write when the earliest has passed its version. So a write that begins after an answer
// gets a higher version on every server (docs/adr/0023).
//
// Thread rule: every method may be called from any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "core/limits.h"
#include "core/result.h"
#include "core/time.h"
#include "core/version.h"

namespace armazem {

class TimeBounds;

class HybridClock {
 public:
  // Both must outlive the clock. `shared` is null if no other server stamps versions for this store.
  explicit HybridClock(const TimeSource& time, const TimeBounds* shared = nullptr) noexcept
      : time_(time), shared_(shared) {}

  // Newer than every version stamped here before.
  [[nodiscard]] Version stamp(OpId op) noexcept;

  // A version at the tick after `current`, with that op id. Does not move the clock: a key whose version is ahead
  // does not advance this server's clock.
  [[nodiscard]] static Version stamp_above(const Version& current, OpId op) noexcept;

  // invalid_argument: the version is more than `clock_lead_max` ahead of the time, and newer than all that was stamped
  // here.
  [[nodiscard]] Result<void> check(const Version& seen) const noexcept;
  // `check` for a record's version. Without a shared time, later stamps are also newer than a version that passes.
  [[nodiscard]] Result<void> observe(const Version& seen) noexcept;

  // These two return when to ask again, or nullopt if there is nothing to wait for. They do not wait for a tick that is
  // more than `version_wait_max` ahead, because only a wrong clock gives one.
  //
  // Until this server's stamps are above the tick.
  [[nodiscard]] std::optional<MonotonicTime> wait_to_stamp_above(Tick tick) const noexcept;
  // Until the stamps of every server are above it.
  [[nodiscard]] std::optional<MonotonicTime> wait_to_answer(Tick tick) const noexcept;

  // Returns how far the tick lies in the future. It is negative for one in the past.
  [[nodiscard]] std::chrono::milliseconds lead_of(Tick tick) const noexcept;

  // False while this server and the store disagree on the time. Only the store can order a write then.
  [[nodiscard]] bool orders_writes() const noexcept;

  // How far the clock leads the time: 0 normally, large after the wall clock was set back.
  [[nodiscard]] std::int64_t lead_ms() const noexcept;

 private:
  // No stamp is below it.
  [[nodiscard]] Tick present() const noexcept;

  const TimeSource& time_;
  const TimeBounds* const shared_;
  std::atomic<std::uint64_t> last_{0};  // Tick bits
};

}  // namespace armazem
