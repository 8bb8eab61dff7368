// Passes the flushes of a SQL store from process to process. It finishes those that others have left, and tells this
// process when to leave its own.
//
// Thread rule: `tick` on one loop, the rest on any thread.
#pragma once

#include <atomic>

#include "async/scope.h"
#include "service/lister.h"
#include "service/transactor.h"

namespace armazem::resp {

class FlushRelay {
 public:
  // Both must outlive it.
  FlushRelay(Transactor& transactor, Lister& lister) noexcept : transactor_(transactor), lister_(lister) {}

  void tick(TaskScope& scope, MonotonicTime now);

  // Its own work ends at once. Commands have until `grace_end`.
  void stop(MonotonicTime grace_end) noexcept { grace_end_ = grace_end; }
  [[nodiscard]] bool is_grace_over() const noexcept { return MonotonicClock::now() >= grace_end_.load(); }

 private:
  [[nodiscard]] bool is_stopping() const noexcept { return grace_end_.load() != MonotonicTime::max(); }
  Task<void> finish_orphan();

  Transactor& transactor_;
  Lister& lister_;
  MonotonicTime next_search_;
  std::atomic<MonotonicTime> grace_end_{MonotonicTime::max()};
};

}  // namespace armazem::resp
