// What a process does for its store in the background: the sweep of expired values, and the purge.
//
// Thread rule: one executor.
#pragma once

#include "app/settings.h"
#include "async/scope.h"
#include "service/expirer.h"
#include "service/purger.h"

namespace armazem {

class Housekeeping {
 public:
  // `store` and `time` must outlive it.
  Housekeeping(Store& store, const TimeSource& time, const Settings& settings);

  // To be called a few times per second. The work goes into the scope.
  void tick(TaskScope& scope, MonotonicTime now);
  // It is `tick` without the purge.
  void sweep(TaskScope& scope, MonotonicTime now);
  [[nodiscard]] bool sweep_is_failing() const noexcept { return expirer_.is_failing(); }

 private:
  void log_clock(const ClockGuard::Finding& finding) const;

  Expirer expirer_;
  Purger purger_;
};

}  // namespace armazem
