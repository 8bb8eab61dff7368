#include "app/clock_check.h"

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>

#include "io/log.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds clock_check_interval{1};
constexpr std::chrono::seconds clock_check_timeout{1};
constexpr int clock_readings_max = 2;  // the first may have waited for a connection

}  // namespace

void ClockCheck::tick(TaskScope& scope, MonotonicTime now) {
  if (now < next_) return;
  next_ = MonotonicTime::max();
  scope.spawn(run());
}

Task<void> ClockCheck::run() {
  for (int readings = 0; readings < clock_readings_max; ++readings) {
    const MonotonicTime asked = time_.now();
    const Result<std::optional<std::uint64_t>> read =
        co_await store_.clock(Deadline::after(asked, clock_check_timeout));
    if (!read) continue;
    const std::optional<std::uint64_t> store_ms = *read;
    if (!store_ms || time_.observe(*store_ms, asked)) break;
  }
  log_change();
  next_ = time_.now() + clock_check_interval;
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
