#include "core/agreed_time.h"

#include <algorithm>
#include <cstdlib>

namespace armazem {
namespace {

std::int64_t monotonic_ms(MonotonicTime time) noexcept {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

bool clocks_agree(std::int64_t a_ms, std::int64_t b_ms) noexcept {
  return std::abs(a_ms - b_ms) <= AgreedTime::tolerance.count();
}

}  // namespace

std::uint64_t AgreedTime::wall_ms() const noexcept {
  const auto machine_ms = static_cast<std::int64_t>(machine_.wall_ms());
  return static_cast<std::uint64_t>(machine_ms - error_of(machine_ms) + test_offset_ms_);
}

std::int64_t AgreedTime::machine_error_ms() const noexcept {
  return error_of(static_cast<std::int64_t>(machine_.wall_ms()));
}

std::int64_t AgreedTime::error_of(std::int64_t machine_ms) const noexcept {
  const std::int64_t origin_ms = origin_ms_.load(std::memory_order_relaxed);
  if (origin_ms == unknown) return 0;
  const std::int64_t agreed_ms = origin_ms + monotonic_ms(machine_.now());
  return clocks_agree(machine_ms, agreed_ms) ? 0 : machine_ms - agreed_ms;
}

bool AgreedTime::observe(std::uint64_t store_ms, MonotonicTime asked) noexcept {
  const MonotonicTime answered = machine_.now();
  if (answered - asked > round_trip_max) return false;
  // The store read its clock between the two moments. Slow answers say less, and so change less.
  const std::int64_t earliest = static_cast<std::int64_t>(store_ms) - monotonic_ms(answered);
  const std::int64_t latest = static_cast<std::int64_t>(store_ms) - monotonic_ms(asked);
  const std::int64_t by_machine = static_cast<std::int64_t>(machine_.wall_ms()) - monotonic_ms(answered);
  difference_ms_.store(clocks_agree(earliest, by_machine) ? 0 : by_machine - earliest, std::memory_order_relaxed);
  const std::int64_t so_far = origin_ms_.load(std::memory_order_relaxed);
  if (so_far != unknown && clocks_agree(earliest, so_far)) {
    origin_ms_.store(std::clamp(so_far, earliest, latest), std::memory_order_relaxed);
  } else if (so_far == unknown || clocks_agree(earliest, by_machine)) {
    origin_ms_.store(earliest, std::memory_order_relaxed);
  }
  return true;
}

}  // namespace armazem
