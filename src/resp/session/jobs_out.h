// Remembers whether any client may hold a job that it has taken out of the store (docs/adr/0047).
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "core/mutex.h"
#include "core/time.h"

namespace armazem::resp {

// Most jobs take less time. A write also waits this long for room on the disk.
inline constexpr std::chrono::minutes job_time_max{5};

class JobsOut {
 public:
  void note(std::size_t bytes, MonotonicTime now) {
    const MutexLock lock(mutex_);
    largest_bytes_ = now < until_ ? std::max(largest_bytes_, bytes) : bytes;
    until_ = now + job_time_max;
  }

  // Returns 0 if no job was taken within `job_time_max`.
  [[nodiscard]] std::size_t largest_bytes(MonotonicTime now) const {
    const MutexLock lock(mutex_);
    return now < until_ ? largest_bytes_ : 0;
  }

 private:
  mutable Mutex mutex_;
  std::size_t largest_bytes_ GUARDED_BY(mutex_) = 0;
  MonotonicTime until_ GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace armazem::resp
