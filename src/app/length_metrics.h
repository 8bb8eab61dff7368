// The lengths of the keys in --length-metrics. They are read in the background, so a scrape never waits for the store.
//
// Thread rule: `tick` on one executor, `report` on any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "async/scope.h"
#include "core/mutex.h"
#include "monitoring/prometheus.h"
#include "service/value_lengths.h"

namespace armazem {

struct MeasuredKey {
  int database = 0;
  std::string name;
};

// Reads "queue:default,db2=celery". It refuses a name that a label cannot hold.
[[nodiscard]] Result<std::vector<MeasuredKey>> parse_measured_keys(std::string_view text);

class LengthMetrics {
 public:
  // The references must outlive it.
  LengthMetrics(std::vector<MeasuredKey> measured, Transactor& transactor, const TimeSource& time);

  // Call it a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);
  // While the store does not answer, there are no samples. An old length would hide a queue that grows.
  void report(std::vector<LabelledMetric>& to) const;

 private:
  Task<void> measure();

  const std::vector<MeasuredKey> measured_;
  std::vector<Key> keys_;
  Transactor& transactor_;
  const TimeSource& time_;
  MonotonicTime next_round_ = MonotonicTime::min();
  mutable Mutex mutex_;
  std::vector<ValueLength> lengths_ GUARDED_BY(mutex_);
};

}  // namespace armazem
