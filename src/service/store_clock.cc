#include "service/store_clock.h"

#include <cstdint>
#include <optional>

namespace armazem {

Task<void> read_store_clock(Store& store, AgreedTime& time, TimeBounds& bounds, std::chrono::milliseconds timeout) {
  constexpr int failures_max = 2;  // The first attempt may have waited for a connection.
  int failures = 0;
  for (int attempt = 0; attempt < TimeBounds::first_readings + failures_max && failures < failures_max; ++attempt) {
    const MonotonicTime asked = time.now();
    const Result<std::optional<std::uint64_t>> read = co_await store.clock_us(Deadline::after(asked, timeout));
    const std::optional<std::uint64_t> store_us = read.value_or(std::nullopt);
    if (read && !store_us) break;
    if (!store_us || !time.observe(*store_us / 1000, asked)) {
      ++failures;
      continue;
    }
    bounds.observe(*store_us, asked);
    if (bounds.readings() == TimeBounds::first_readings) break;
  }
}

}  // namespace armazem
