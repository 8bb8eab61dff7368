// The entries of SLOWLOG. Unlike the log of slow requests, they have keys and values, so they stay in memory.
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "core/mutex.h"
#include "resp/limits.h"

namespace armazem::resp {

class SlowCommands {
 public:
  struct Entry {
    std::uint64_t unix_seconds = 0;
    std::chrono::microseconds duration{0};
    std::vector<std::string> words;
    std::string address;
    std::string client_name;
    std::uint64_t id = 0;  // `add` sets it.
  };

  void add(Entry entry) {
    const MutexLock lock(mutex_);
    entry.id = next_id_++;
    entries_.push_front(std::move(entry));
    if (entries_.size() > slow_commands_max) entries_.pop_back();
  }

  // The newest comes first.
  [[nodiscard]] std::vector<Entry> newest(std::size_t count) const {
    const MutexLock lock(mutex_);
    return {entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(std::min(count, entries_.size()))};
  }

  [[nodiscard]] std::size_t size() const {
    const MutexLock lock(mutex_);
    return entries_.size();
  }

  // The ids go on.
  void clear() {
    const MutexLock lock(mutex_);
    entries_.clear();
  }

 private:
  mutable Mutex mutex_;
  std::deque<Entry> entries_ GUARDED_BY(mutex_);
  std::uint64_t next_id_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem::resp
