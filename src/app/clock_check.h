// Reads the clock of a shared store a few times per second, and logs when the machine's clock differs from it.
//
// Thread rule: one executor.
#pragma once

#include "async/scope.h"
#include "core/agreed_time.h"
#include "core/metrics.h"
#include "core/time_bounds.h"
#include "ports/store.h"

namespace armazem {

class ClockCheck {
 public:
  // All must outlive it.
  ClockCheck(Store& store, AgreedTime& time, TimeBounds& bounds) : store_(store), time_(time), bounds_(bounds) {}

  // To be called a few times per second. The work goes into the scope.
  void tick(TaskScope& scope, MonotonicTime now);
  // One comparison, if the store answers.
  Task<void> run();

 private:
  void log_change();
  [[nodiscard]] double uncertainty_seconds() const;

  Store& store_;
  AgreedTime& time_;
  TimeBounds& bounds_;
  MonotonicTime next_ = MonotonicTime::min();
  bool differed_ = false;
  Reading difference_{"armazem_clock_difference_seconds",
                      "How far this machine's clock is ahead of the SQL store's. 0 while they agree within a second.",
                      [this] { return static_cast<double>(time_.difference_ms()) / 1000; }};
  Reading uncertainty_{"armazem_clock_uncertainty_seconds",
                       "How precisely the SQL store's time is known. A write takes at least this long.",
                       [this] { return uncertainty_seconds(); }};
};

}  // namespace armazem
