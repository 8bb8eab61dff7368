#include "app/clock_check.h"

#include <chrono>
#include <cstdint>
#include <cstdlib>

#include "io/log.h"
#include "service/store_clock.h"

namespace armazem {
namespace {

// This is less than the time between two ticks. The bounds widen between two readings.
constexpr std::chrono::milliseconds clock_check_interval{100};
constexpr std::chrono::seconds clock_check_timeout{1};

}  // namespace

void ClockCheck::tick(TaskScope& scope, MonotonicTime now) {
  if (now < next_) return;
  next_ = MonotonicTime::max();
  scope.spawn(run());
}

Task<void> ClockCheck::run() {
  co_await read_store_clock(store_, time_, bounds_, clock_check_timeout);
  log_change();
  next_ = time_.now() + clock_check_interval;
}

// It is 0 without a reading, because an embedded store never gives one.
double ClockCheck::uncertainty_seconds() const {
  if (bounds_.readings() == 0) return 0;
  const TimeBounds::Interval now = bounds_.now();
  return static_cast<double>(now.latest - now.earliest) / 1e6;
}

void ClockCheck::log_change() {
  const std::int64_t ahead_ms = time_.difference_ms();
  const bool differs = ahead_ms != 0;
  if (differs == differed_) return;
  differed_ = differs;
  if (!differs) return log::info("this machine's clock agrees with the store's again");
  log::warn(
      ahead_ms > 0 ? "this machine's clock is ahead of the store's" : "this machine's clock is behind the store's",
      {{"seconds", std::abs(ahead_ms) / 1000},
       {"corrected_by_seconds", -time_.machine_error_ms() / 1000},
       {"next", "check the time service on both machines"}});
}

}  // namespace armazem
