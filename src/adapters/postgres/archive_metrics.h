// The metrics of a cluster's archive, under the names that one server has. They exist only while there is an archive.
//
// Thread rule: any thread.
#pragma once

#include <cstdint>
#include <memory>

#include "core/metrics.h"
#include "core/mutex.h"

namespace armazem {

class ArchiveMetrics {
 public:
  void show(std::uint64_t lag_seconds, std::uint64_t gaps) {
    const MutexLock lock(mutex_);
    if (!shown_) shown_ = std::make_unique<Shown>();
    shown_->lag.set(static_cast<std::int64_t>(lag_seconds));
    const auto counted = static_cast<std::uint64_t>(shown_->gaps.value());
    if (gaps > counted) shown_->gaps.add(gaps - counted);
  }
  void hide() {
    const MutexLock lock(mutex_);
    shown_.reset();
  }

 private:
  struct Shown {
    Gauge lag{"armazem_archive_lag_seconds", "Age of the oldest write that may be missing from the archive."};
    Counter gaps{"armazem_archive_gaps_total",
                 "Times that changes were not archived, so that a full copy had to follow."};
  };

  Mutex mutex_;
  std::unique_ptr<Shown> shown_ GUARDED_BY(mutex_);
};

}  // namespace armazem
