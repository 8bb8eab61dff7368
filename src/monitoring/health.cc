#include "monitoring/health.h"

#include <algorithm>

#include "async/scope.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds health_timeout{2};

Task<void> ask(const HealthCheck& check, Deadline deadline, TierHealth& state) { state = co_await check.ask(deadline); }

}  // namespace

// The service survives the loss of one tier. Readiness must not send clients away from every server at once.
bool is_ready(const std::vector<CheckResult>& results) {
  using Need = HealthCheck::Need;
  const auto any = [&](Need need, bool ok) {
    return std::ranges::any_of(results, [&](const auto& one) { return one.check.need == need && one.state.ok == ok; });
  };
  return !any(Need::required, false) && (any(Need::alternative, true) || !any(Need::alternative, false));
}

// One that hangs until the deadline must not take the time of the others.
Task<std::vector<CheckResult>> Health::check() const {
  const Deadline deadline = Deadline::after(MonotonicClock::now(), health_timeout);
  std::vector<CheckResult> results;
  results.reserve(checks_.size());  // the tasks below point into it
  TaskScope scope(co_await this_executor());
  for (const HealthCheck& check : checks_) {
    CheckResult& result = results.emplace_back(CheckResult{check, {}});
    scope.spawn(ask(check, deadline, result.state));
  }
  co_await scope.join();
  co_return results;
}

}  // namespace armazem
