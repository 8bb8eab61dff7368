#include "service/expirer.h"

namespace armazem {

Task<void> Expirer::run() {
  running_ = true;
  const MonotonicTime turn_end = time_.now() + options_.turn;
  std::chrono::milliseconds pause{0};
  while (pause.count() == 0 && time_.now() < turn_end) {
    const MonotonicTime asked = time_.now();
    const ExpireRequest request{guard_.limit(asked), options_.step, options_.has_queue};
    const Result<ExpireReport> report =
        co_await store_.expire(request, Deadline::after(asked, std::chrono::seconds(10)));
    if (!report) {
      pause = options_.interval_after_error;
      break;
    }
    announced_.add(report->announced);
    const ClockGuard::Finding finding = guard_.observe({report->clock_ms, report->trusted_ms, asked, time_.now()});
    doubted_.set(static_cast<std::int64_t>(guard_.doubted_ms() / 1000));
    if (finding.kind != ClockGuard::Finding::Kind::nothing) tell_(finding);
    if (!report->more) pause = options_.interval;
  }
  next_ = time_.now() + pause;
  running_ = false;
}

}  // namespace armazem
