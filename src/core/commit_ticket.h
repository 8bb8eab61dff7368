// Stands for one synced write that may not have ended yet (docs/design/writes.md). Nobody outside the process may learn
// anything of a decision before its ticket has ended well. Tickets end in the order of their decisions.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "core/mutex.h"
#include "core/result.h"

namespace armazem {

class PendingCommit {
 public:
  [[nodiscard]] bool has_ended() const noexcept { return has_ended_; }
  [[nodiscard]] bool has_failed() const noexcept { return has_ended_ && !result_; }
  // Call it after the end. As with Store::write, an error says whether the write may have had an effect.
  [[nodiscard]] const Result<void>& result() const noexcept { return result_; }

  // Calls `then` after the end, on the thread that ends it, or at once. It must not block.
  void on_end(std::function<void()> then) {
    MutexLock lock(mutex_);
    if (!has_ended_) return waiting_.push_back(std::move(then));
    lock.unlock();
    then();
  }

  // The store calls it once.
  void end(Result<void> result) {
    MutexLock lock(mutex_);
    result_ = std::move(result);
    has_ended_ = true;
    const std::vector<std::function<void()>> waiting = std::move(waiting_);
    lock.unlock();
    for (const auto& then : waiting) then();
  }

 private:
  Mutex mutex_;
  std::atomic<bool> has_ended_{false};
  Result<void> result_;
  std::vector<std::function<void()>> waiting_ GUARDED_BY(mutex_);
};

// It is null if there is nothing to wait for.
using CommitTicket = std::shared_ptr<PendingCommit>;

}  // namespace armazem
