#include "core/clock_guard.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

constexpr std::uint64_t step_tolerated_ms = 2'000;  // a time service makes smaller steps
constexpr std::uint64_t note_interval_ms = 60'000;
constexpr std::uint64_t restart_tolerated_ms = 2 * note_interval_ms;
// A slow answer of the store looks like a small step. Only larger ones are news.
constexpr std::uint64_t notable_step_ms = 60'000;

std::uint64_t distance_between(std::uint64_t a, std::uint64_t b) noexcept { return std::max(a, b) - std::min(a, b); }

}  // namespace

std::uint64_t trusted_time(std::uint64_t clock_ms, std::uint64_t noted_ms,
                           std::optional<std::uint64_t> limit_ms) noexcept {
  if (limit_ms) return std::min(clock_ms, *limit_ms);
  return noted_ms == 0 || clock_ms <= noted_ms + restart_tolerated_ms ? clock_ms : noted_ms;
}

bool note_is_due(std::uint64_t trusted_ms, std::uint64_t noted_ms) noexcept {
  return distance_between(trusted_ms, noted_ms) >= note_interval_ms;
}

std::uint64_t ClockGuard::expected(MonotonicTime now) const noexcept {
  const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(now - anchor_->at);
  return anchor_->trusted_ms + static_cast<std::uint64_t>(passed.count());
}

std::optional<std::uint64_t> ClockGuard::limit(MonotonicTime now) const noexcept {
  if (!anchor_) return std::nullopt;
  return expected(now) + (doubt_ ? 0 : step_tolerated_ms);
}

ClockGuard::Finding ClockGuard::observe(const Reading& reading) noexcept {
  using Kind = Finding::Kind;
  const bool starts = !anchor_;
  if (starts) anchor_ = {reading.trusted_ms, reading.asked};
  const std::uint64_t expected_ms = expected(reading.answered);
  const std::uint64_t by_ms = distance_between(reading.clock_ms, expected_ms);
  if (reading.clock_ms <= expected_ms + step_tolerated_ms) {
    anchor_ = {reading.clock_ms, reading.asked};
    if (const auto was = std::exchange(doubt_, std::nullopt)) return {Kind::corrected, was->ahead_ms};
    return by_ms >= notable_step_ms ? Finding{Kind::jumped_back, by_ms} : Finding();
  }
  Finding finding;
  if (!doubt_ || distance_between(by_ms, doubt_->ahead_ms) >= notable_step_ms) {
    doubt_ = {by_ms, reading.answered};
    finding = {starts ? Kind::ahead_at_start : Kind::jumped_ahead, by_ms};
  }
  if (reading.answered - doubt_->since < trusted_after_) return finding;
  anchor_ = {reading.clock_ms, reading.asked};
  doubt_.reset();
  return {Kind::accepted, by_ms};
}

}  // namespace armazem
