// Compares the machine's clock with that of a shared store (core/agreed_time.h), and logs when they differ.
//
// Thread rule: one executor.
#pragma once

#include "async/scope.h"
#include "core/agreed_time.h"
#include "core/metrics.h"
#include "ports/store.h"

namespace armazem {

class ClockCheck {
 public:
  // Both must outlive it.
  ClockCheck(Store& store, AgreedTime& time) : store_(store), time_(time) {}

  // To be called a few times per second. The work goes into the scope.
  void tick(TaskScope& scope, MonotonicTime now);
  // One comparison, if the store answers.
  Task<void> run();

 private:
  void log_change();

  Store& store_;
  AgreedTime& time_;
  MonotonicTime next_ = MonotonicTime::min();
  bool differed_ = false;
  Reading difference_{"armazem_clock_difference_seconds",
                      "How far this machine's clock is ahead of the SQL store's. 0 while they agree within a second.",
                      [this] { return static_cast<double>(time_.difference_ms()) / 1000; }};
};

}  // namespace armazem
