#include "core/hybrid_clock.h"

#include <algorithm>

#include "core/time_bounds.h"

namespace armazem {
namespace {

constexpr std::int64_t ticks_per_ms = std::int64_t{1} << Tick::counter_bits;

// The counter holds the fraction of the millisecond, so that a write need not wait for the next one.
Tick tick_at(std::int64_t time_us) noexcept {
  return Tick(static_cast<std::uint64_t>(time_us / 1000 * ticks_per_ms + time_us % 1000 * ticks_per_ms / 1000));
}

// From this microsecond on, `tick_at` is above the tick.
std::int64_t microsecond_after(Tick tick) noexcept {
  const auto bits = static_cast<std::int64_t>(tick.bits());
  return bits / ticks_per_ms * 1000 + bits % ticks_per_ms * 1000 / ticks_per_ms + 2;
}

bool is_out_of_reach(Tick tick, Tick present) noexcept {
  return tick.ms() > present.ms() + static_cast<std::uint64_t>(limits::version_wait_max.count());
}

}  // namespace

Tick HybridClock::present() const noexcept {
  return shared_ != nullptr ? tick_at(shared_->now().latest) : Tick::from_ms(time_.wall_ms());
}

Version HybridClock::stamp(OpId op) noexcept {
  const std::uint64_t wall = present().bits();
  std::uint64_t last = last_.load(std::memory_order_relaxed);
  std::uint64_t next = 0;
  do {
    next = std::max(wall, last + 1);
  } while (!last_.compare_exchange_weak(last, next, std::memory_order_relaxed));
  return Version::make(Tick(next), op);
}

Version HybridClock::stamp_above(const Version& current, OpId op) noexcept {
  return Version::make(current.tick().next(), op);
}

Result<void> HybridClock::check(const Version& seen) const noexcept {
  if (seen.tick().bits() <= last_.load(std::memory_order_relaxed)) return {};
  const std::uint64_t now_ms = present().ms();
  if (seen.ms() <= now_ms + static_cast<std::uint64_t>(limits::clock_lead_max.count())) return {};
  return fail(ErrorCode::invalid_argument, "the version lies " + std::to_string(seen.ms() - now_ms) +
                                               " ms ahead of this server's clock; at most " +
                                               std::to_string(limits::clock_lead_max.count()) + " ms are accepted");
}

Result<void> HybridClock::observe(const Version& seen) noexcept {
  // With a shared time, a clock that was moved would make the writes of all keys wait.
  if (Result<void> checked = check(seen); !checked || shared_ != nullptr) return checked;
  const std::uint64_t tick = seen.tick().bits();
  std::uint64_t last = last_.load(std::memory_order_relaxed);
  while (last < tick && !last_.compare_exchange_weak(last, tick, std::memory_order_relaxed)) {
  }
  return {};
}

std::optional<MonotonicTime> HybridClock::wait_to_stamp_above(Tick tick) const noexcept {
  if (tick.bits() <= last_.load(std::memory_order_relaxed)) return std::nullopt;
  const Tick now = present();
  if (now > tick || is_out_of_reach(tick, now)) return std::nullopt;
  return time_.now() + std::chrono::milliseconds(tick.ms() - now.ms() + 1);
}

std::optional<MonotonicTime> HybridClock::wait_to_answer(Tick tick) const noexcept {
  if (shared_ == nullptr) return std::nullopt;
  const TimeBounds::Interval now = shared_->now();
  const std::chrono::microseconds left(microsecond_after(tick) - now.earliest);
  if (left.count() <= 0 || is_out_of_reach(tick, tick_at(now.latest))) return std::nullopt;
  return time_.now() + left;
}

bool HybridClock::orders_writes() const noexcept { return shared_ == nullptr || !shared_->is_disputed(); }

std::chrono::milliseconds HybridClock::lead_of(Tick tick) const noexcept {
  return std::chrono::milliseconds(static_cast<std::int64_t>(tick.ms()) - static_cast<std::int64_t>(present().ms()));
}

std::int64_t HybridClock::lead_ms() const noexcept {
  return std::max<std::int64_t>(0, lead_of(Tick(last_.load(std::memory_order_relaxed))).count());
}

}  // namespace armazem
