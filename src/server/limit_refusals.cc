#include "server/limit_refusals.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <string_view>

#include "core/metrics.h"
#include "core/time.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr auto limit_names = std::to_array<std::string_view>({"memory-budget", "value-max", "script-time", "other"});
constexpr std::chrono::seconds refusal_line_interval{1};

struct LimitRefusals {
  Counters<limit_names.size()> counts{"armazem_limit_refusals_total",
                                      "Requests that a limit of size, memory or time has refused, by its setting.",
                                      "limit", limit_names};
  std::array<std::atomic<MonotonicTime>, limit_names.size()> next_line{};
};

LimitRefusals& limit_refusals() {
  static LimitRefusals refusals;
  return refusals;
}

}  // namespace

std::string note_refusal(std::string error) {
  std::size_t limit = 0;
  while (limit + 1 < limit_names.size() && !error.contains(limit_names[limit])) ++limit;
  LimitRefusals& refusals = limit_refusals();
  refusals.counts[limit].add();
  const MonotonicTime now = MonotonicClock::now();
  MonotonicTime next = refusals.next_line[limit];
  if (now >= next && refusals.next_line[limit].compare_exchange_strong(next, now + refusal_line_interval)) {
    log::warn("a limit has refused a request", {{"limit", limit_names[limit]}, {"error", error}});
  }
  return error;
}

void publish_refusal_counters() { limit_refusals(); }

}  // namespace armazem
