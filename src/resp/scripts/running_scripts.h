// The large transactions of this process, so that SCRIPT KILL can end their scripts. All other scripts are short.
//
// Behind a load balancer, SCRIPT KILL usually reaches another process. That leaves a short-lived request in the store.
// A process looks for one while it has a large transaction, and replaces it by a confirmation.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "async/scope.h"
#include "core/mutex.h"
#include "resp/execution/cost_meter.h"
#include "service/transactor.h"

namespace armazem::resp {

class RunningScripts {
 public:
  class Entry {
   public:
    // `owner` is the id of an API key, or empty. The references must outlive the entry.
    Entry(RunningScripts& scripts, std::string_view owner, CostMeter& meter, bool writes)
        : scripts_(scripts), meter_(meter), writes_(writes) {
      if (writes_) ++scripts_.writing_;
      const MutexLock lock(scripts_.mutex_);
      scripts_.owners_.emplace(&meter_, owner);
    }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() {
      if (writes_) --scripts_.writing_;
      const MutexLock lock(scripts_.mutex_);
      scripts_.owners_.erase(&meter_);
    }

   private:
    RunningScripts& scripts_;
    CostMeter& meter_;
    const bool writes_;
  };

  // Returns whether a write may now have to wait for long.
  [[nodiscard]] bool delay_writes() const noexcept { return writing_ > 0; }
  // Ends the scripts of one owner, or of all. Returns whether there was one.
  bool kill(std::optional<std::string_view> owner);
  // The same for another process on the same store.
  static Task<Result<bool>> kill_elsewhere(Transactor& transactor, std::optional<std::string> owner, Deadline deadline);
  // If the store is shared, call it a few times per second from one loop. It serves `kill_elsewhere`.
  void tick(TaskScope& scope, Transactor& transactor);

 private:
  Task<void> serve_request(Transactor& transactor);

  std::atomic<int> writing_{0};
  bool is_serving_ = false;
  Mutex mutex_;
  std::unordered_map<CostMeter*, std::string> owners_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
