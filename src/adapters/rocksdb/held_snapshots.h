// Moments that outlast one access to the engine. The engine owns them, so that it can close while readers refer to them.
//
// Thread rule: any thread that has access to the engine (database.h).
#pragma once

#include <memory>
#include <set>
#include <utility>

#include "adapters/rocksdb/table/write_back.h"
#include "core/mutex.h"

namespace armazem::rocks {

class HeldSnapshots {
 public:
  using Handle = std::weak_ptr<const FixedMoment>;

  [[nodiscard]] Handle hold(FixedMoment moment) {
    const MutexLock lock(mutex_);
    return *held_.insert(std::make_shared<const FixedMoment>(std::move(moment))).first;
  }
  void release(const Handle& handle) {
    const MutexLock lock(mutex_);
    held_.erase(handle.lock());
  }
  void release_all() {
    const MutexLock lock(mutex_);
    held_.clear();
  }

 private:
  Mutex mutex_;
  std::set<std::shared_ptr<const FixedMoment>> held_ GUARDED_BY(mutex_);
};

}  // namespace armazem::rocks
