#include "service/expirer.h"

#include <algorithm>

namespace armazem {

Task<void> Expirer::run() {
  running_ = true;
  extend_turn(time_.now());
  std::size_t step = options_.step;
  std::chrono::milliseconds pause{0};
  while (pause.count() == 0 && time_.now() < turn_end_) {
    const MonotonicTime asked = time_.now();
    const ExpireRequest request{guard_.limit(asked), step, options_.has_queue};
    const Result<ExpireReport> report =
        co_await store_.expire(request, Deadline::after(asked, std::chrono::seconds(10)));
    is_failing_ = !report;
    if (!report) {
      pause = options_.interval_after_error;
      lag_ms_ += static_cast<std::uint64_t>(pause.count());  // Whatever is due waits this much longer.
      break;
    }
    announced_.add(report->announced);
    lag_ms_ = report->lag_ms;
    step = std::min(2 * step, options_.step_max);
    const ClockGuard::Finding finding = guard_.observe({report->clock_ms, report->trusted_ms, asked, time_.now()});
    doubted_.set(static_cast<std::int64_t>(guard_.doubted_ms() / 1000));
    if (finding.kind != ClockGuard::Finding::Kind::nothing) tell_(finding);
    if (!report->more) pause = options_.interval;
  }
  next_ = time_.now() + pause;
  running_ = false;
}

}  // namespace armazem
