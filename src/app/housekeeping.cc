#include "app/housekeeping.h"

#include <chrono>
#include <cstdint>

#include "io/log.h"

namespace armazem {

Housekeeping::Housekeeping(Store& store, const TimeSource& time, const Settings& settings)
    : expirer_(store, time, settings.expirer, [this](const ClockGuard::Finding& finding) { log_clock(finding); }),
      purger_(store, time, settings.purger, &expirer_.guard()) {}

void Housekeeping::tick(TaskScope& scope, MonotonicTime now) {
  sweep(scope, now);
  if (purger_.due(now)) scope.spawn(purger_.run());
}

void Housekeeping::sweep(TaskScope& scope, MonotonicTime now) {
  expirer_.extend_turn(now);
  if (expirer_.due(now)) scope.spawn(expirer_.run());
}

void Housekeeping::log_clock(const ClockGuard::Finding& finding) const {
  using Kind = ClockGuard::Finding::Kind;
  const std::uint64_t seconds = finding.by_ms / 1000;
  const auto wait = std::chrono::duration_cast<std::chrono::seconds>(expirer_.guard().trusted_after()).count();
  constexpr std::string_view next = "no value is destroyed by the new time until it has held for wait_seconds";
  switch (finding.kind) {
    case Kind::nothing: return;
    case Kind::ahead_at_start:
      return log::warn(
          "the store's clock is ahead of the time that it noted last: it was stopped, or its clock is wrong",
          {{"seconds", seconds}, {"next", next}, {"wait_seconds", wait}});
    case Kind::jumped_ahead:
      return log::warn("the store's clock jumped ahead",
                       {{"seconds", seconds}, {"next", next}, {"wait_seconds", wait}});
    case Kind::jumped_back: return log::warn("the store's clock jumped back", {{"seconds", seconds}});
    case Kind::corrected: return log::info("the store's clock is no longer ahead", {{"seconds", seconds}});
    case Kind::accepted:
      return log::info("the store's clock has kept its new time, and is trusted", {{"seconds", seconds}});
  }
}

}  // namespace armazem
