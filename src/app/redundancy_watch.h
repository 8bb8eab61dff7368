// Repeats the checks of app/redundancy.h on a thread of its own, for the console and the metrics of a server.
//
// Readiness never depends on them: a degraded cluster still serves, and all servers would leave the balancer at once.
//
// Thread rule: any thread; the constructor and the destructor on one that is none of the loops.
#pragma once

#include <stop_token>
#include <thread>
#include <vector>

#include "app/redundancy.h"
#include "core/mutex.h"
#include "core/time.h"
#include "monitoring/overview.h"
#include "monitoring/prometheus.h"

namespace armazem {

class RedundancyWatch {
 public:
  // `settings` must outlive it. It does nothing for the embedded store.
  explicit RedundancyWatch(const Settings& settings);

  // Empty if nothing is degraded or unknown.
  [[nodiscard]] std::vector<Risk> risks() const;
  void report(std::vector<LabelledMetric>& to) const;

 private:
  // What one check has said.
  struct Results {
    Findings answered;  // The last findings that were not "unknown".
    MonotonicTime answered_at = MonotonicClock::now();
    Findings failed;  // Those of a later run that got no answer.
  };

  void run(const std::stop_token& stop);
  [[nodiscard]] bool has_only_notes(std::size_t check) const;

  const std::vector<RedundancyCheck> checks_;
  mutable Mutex mutex_;
  std::vector<Results> results_ GUARDED_BY(mutex_);  // In the order of `checks_`.
  std::jthread thread_;  // Last, so that it ends first.
};

}  // namespace armazem
