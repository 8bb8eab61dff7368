#include "service/purger.h"

namespace armazem {

Task<void> Purger::run() {
  running_ = true;
  std::uint64_t now_ms = time_.wall_ms();
  if (guard_ != nullptr) now_ms = std::min(now_ms, guard_->limit(time_.now()).value_or(0));
  const auto retention_ms = static_cast<std::uint64_t>(options_.retention.count());
  PurgeRequest request;
  request.before_ms = now_ms > retention_ms ? now_ms - retention_ms : 0;
  request.limit = options_.step;
  request.retention_ms = retention_ms;
  const MonotonicTime turn_end = time_.now() + options_.turn;
  bool more = true;
  while (more && time_.now() < turn_end) {
    const Deadline deadline = Deadline::after(time_.now(), std::chrono::seconds(10));
    const Result<PurgeReport> report = co_await store_.purge(request, deadline);
    if (report) removed_.add(report->removed);
    more = report && report->more;
  }
  next_ = time_.now() + (more ? std::chrono::milliseconds(0) : options_.interval);
  running_ = false;
}

}  // namespace armazem
