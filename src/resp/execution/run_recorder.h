// Reports the finished runs of one connection to the metrics, to the log of slow requests and to SLOWLOG.
//
// Thread rule: the connection's loop.
#pragma once

#include "monitoring/slow_requests.h"
#include "resp/execution/runner.h"
#include "resp/metrics.h"

namespace armazem::resp {

class RunRecorder {
 public:
  // `slow_requests` may be null. All three must outlive the recorder.
  RunRecorder(LoopMetrics& metrics, SlowRequests* slow_requests, const Session& session) noexcept
      : metrics_(metrics), slow_requests_(slow_requests), session_(session) {}

  // Each command counts with the time of the whole run.
  void record(const Run& done, const Runner::Progress& progress, MonotonicTime begun, MonotonicTime ended);

 private:
  void record_slow(const Run& done, const Runner::Progress& progress, MonotonicTime begun, MonotonicTime ended);

  LoopMetrics& metrics_;
  SlowRequests* const slow_requests_;
  const Session& session_;
  MonotonicTime next_slow_line_ = MonotonicTime::min();
};

}  // namespace armazem::resp
