#include "core/time_bounds.h"

#include <algorithm>

namespace armazem {
namespace {

using Interval = TimeBounds::Interval;

// If the store stops answering, writes must be able to enter the queue again.
constexpr std::chrono::seconds dispute_lasts{2};

std::int64_t whole_microseconds(MonotonicClock::duration span) noexcept {
  return std::chrono::floor<std::chrono::microseconds>(span).count();
}

Interval widened(Interval interval, std::int64_t by) noexcept { return {interval.earliest - by, interval.latest + by}; }

Interval spanning(Interval a, Interval b) noexcept {
  return {std::min(a.earliest, b.earliest), std::max(a.latest, b.latest)};
}

Interval common_part(Interval a, Interval b) noexcept {
  return {std::max(a.earliest, b.earliest), std::min(a.latest, b.latest)};
}

// It is not positive if they overlap.
std::int64_t gap_between(Interval a, Interval b) noexcept {
  const Interval common = common_part(a, b);
  return common.earliest - common.latest;
}

}  // namespace

Interval TimeBounds::now() const noexcept {
  const MutexLock lock(mutex_);
  const MonotonicTime now = machine_.now();
  const Interval origin = readings_ == 0 ? by_machine(now) : spanning(with_drift(now), all_held_);
  const std::int64_t passed = whole_microseconds(now.time_since_epoch() + test_offset_);
  return {origin.earliest + passed, origin.latest + passed};
}

void TimeBounds::observe(std::uint64_t store_us, MonotonicTime asked) {
  constexpr std::int64_t rounding_us = 2;
  const MutexLock lock(mutex_);
  const MonotonicTime now = machine_.now();
  const auto shown = static_cast<std::int64_t>(store_us);
  const Interval read = widened(
      {shown - whole_microseconds(now.time_since_epoch()), shown - whole_microseconds(asked.time_since_epoch())},
      rounding_us);
  const Interval before = with_drift(now);
  const std::int64_t gap = gap_between(before, read);
  const bool begins_anew = readings_ == 0 || gap > step_max.count();
  if (begins_anew && readings_ > 0 && gap_between(by_machine(now), read) > 0) {
    disputed_until_ = now + dispute_lasts;
    read_at_ = now;  // The bounds order no write meanwhile, so wider ones would only slow writes down.
    return;
  }

  disputed_until_ = MonotonicTime::min();
  origin_ = begins_anew || gap > 0 ? read : common_part(before, read);
  read_at_ = now;
  if (begins_anew) readings_ = 0;
  if (readings_ == first_readings) {
    remember(before, now);
  } else {
    ++readings_;
    held_.clear();
    all_held_ = origin_;
  }
}

int TimeBounds::readings() const noexcept {
  const MutexLock lock(mutex_);
  return readings_;
}

bool TimeBounds::is_disputed() const noexcept {
  const MutexLock lock(mutex_);
  return machine_.now() < disputed_until_;
}

Interval TimeBounds::by_machine(MonotonicTime now) const noexcept {
  const std::int64_t origin =
      static_cast<std::int64_t>(machine_.wall_ms()) * 1000 - whole_microseconds(now.time_since_epoch());
  return widened({origin, origin}, step_max.count());
}

Interval TimeBounds::with_drift(MonotonicTime now) const noexcept {
  const std::int64_t drift = whole_microseconds(now - read_at_) * drift_per_million / 1'000'000 + 1;
  return widened(origin_, std::min(drift, drift_max.count()));
}

void TimeBounds::remember(Interval origin, MonotonicTime now) {
  constexpr std::chrono::seconds slice{1};
  while (!held_.empty() && held_.front().since + slice + hold <= now) held_.pop_front();
  if (held_.empty() || held_.back().since + slice <= now) held_.push_back({now, origin});
  held_.back().origin = spanning(held_.back().origin, origin);
  all_held_ = origin;
  for (const Held& one : held_) all_held_ = spanning(all_held_, one.origin);
}

}  // namespace armazem
