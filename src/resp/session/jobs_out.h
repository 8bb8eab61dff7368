// Accounts for the jobs that all clients have taken out of the store (docs/adr/0047).
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "core/mutex.h"
#include "core/time.h"

namespace armazem::resp {

// Most jobs take less time. A write also waits this long for room on the disk.
inline constexpr std::chrono::minutes job_time_max{5};
// Most jobs never return. So only this much of the earlier ones counts, besides the last.
inline constexpr std::size_t returning_bytes_max = std::size_t{4} << 20;

class JobsOut {
 public:
  // `is_handed_out` is false for a member that the client has named, and probably only wants to delete.
  void note(std::size_t bytes, bool is_handed_out, MonotonicTime now) {
    const MutexLock lock(mutex_);
    balance_ = std::min<std::int64_t>(balance_, returning_bytes_max) + static_cast<std::int64_t>(bytes);
    if (!is_handed_out) return;
    if (now >= until_) recent_bytes_ = 0;
    recent_bytes_ = std::max({recent_bytes_, bytes, std::min(returning_bytes_max, recent_bytes_ + bytes)});
    until_ = now + job_time_max;
  }

  // Returns 0 if no job was handed out within `job_time_max`.
  [[nodiscard]] std::size_t recent_bytes(MonotonicTime now) const {
    const MutexLock lock(mutex_);
    return now < until_ ? recent_bytes_ : 0;
  }

  // Counts a write as a return, unless more has returned than was taken, by `debt_bytes_max`. So whoever is mistaken for
  // a worker cannot make the data grow for long.
  bool spend(std::size_t bytes, std::size_t debt_bytes_max = 0) {
    const MutexLock lock(mutex_);
    if (balance_ + static_cast<std::int64_t>(debt_bytes_max) <= 0) return false;
    balance_ -= static_cast<std::int64_t>(bytes);
    return true;
  }

  // Returns how much this task has sent before.
  [[nodiscard]] std::size_t note_sent(std::string_view task, std::size_t bytes) {
    const MutexLock lock(mutex_);
    const auto known = std::ranges::find(parents_, task, &Parent::id);
    const std::size_t before = known != parents_.end() ? known->sent_bytes : 0;
    if (known != parents_.end()) parents_.erase(known);
    parents_.push_front({std::string(task), before + bytes});
    if (parents_.size() > parents_max) parents_.pop_back();
    return before;
  }

 private:
  struct Parent {
    std::string id;
    std::size_t sent_bytes = 0;
  };
  static constexpr std::size_t parents_max = 1024;

  mutable Mutex mutex_;
  std::int64_t balance_ GUARDED_BY(mutex_) = returning_bytes_max;
  std::size_t recent_bytes_ GUARDED_BY(mutex_) = 0;
  MonotonicTime until_ GUARDED_BY(mutex_) = MonotonicTime::min();
  std::deque<Parent> parents_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
