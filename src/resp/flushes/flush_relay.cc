#include "resp/flushes/flush_relay.h"

#include <chrono>

#include "io/log.h"
#include "resp/flushes/paged_flush.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::seconds orphan_search_interval{3};

}  // namespace

void FlushRelay::tick(TaskScope& scope, MonotonicTime now) {
  if (now < next_search_ || is_stopping()) return;
  next_search_ = MonotonicTime::max();
  scope.spawn(finish_orphan());
}

// After a failure the flush is silent again, and so a later search finds it.
Task<void> FlushRelay::finish_orphan() {
  PagedFlush flush(transactor_, lister_);
  (void)co_await flush.take_over(Deadline::after(MonotonicClock::now(), orphan_search_interval));
  if (!flush.is_done()) log::info("going on with a flush that had stopped");
  while (!flush.is_done() && !is_stopping()) {
    const auto stepped = co_await flush.step(Deadline::after(MonotonicClock::now(), transactor_.store_timeout()));
    if (stepped) continue;
    report_unfinished_flush(stepped.error());
    break;
  }
  next_search_ = MonotonicClock::now() + orphan_search_interval;
}

}  // namespace armazem::resp
