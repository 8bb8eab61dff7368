// Remembers the keys that were found locked a moment ago. The next batches need not wait for them again.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/mutex.h"
#include "core/time.h"
#include "ports/store.h"

namespace armazem {

class LockedKeys {
 public:
  void note(const Key& key, bool locked);
  // Moves the items with these keys to the front of `order`, and returns how many there are.
  std::size_t bring_forward(std::vector<std::uint32_t>& order, const Batch& batch);

 private:
  std::atomic<bool> any_{false};  // With it, a batch hardly ever takes the mutex.
  Mutex mutex_;
  std::map<std::string, MonotonicTime> until_ GUARDED_BY(mutex_);
};

}  // namespace armazem
