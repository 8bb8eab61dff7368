// The setting notify-keyspace-events. It is a record of the store, so it lasts, and all processes of a cluster share it.
//
// Thread rule: any thread, but `due` and `refresh` on one executor.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "core/mutex.h"
#include "resp/commands/event_classes.h"
#include "service/transactor.h"

namespace armazem::resp {

class NotificationSetting {
 public:
  // `is_shared`: other processes use the same store. `transactor` must outlive the setting.
  NotificationSetting(Transactor& transactor, bool is_shared) noexcept
      : transactor_(transactor), is_shared_(is_shared) {}

  // Returns the classes as this process knows them.
  [[nodiscard]] EventClasses classes() const noexcept { return classes_.load(std::memory_order_relaxed); }
  // Returns 0 unless they name both an event and a kind of channel.
  [[nodiscard]] EventClasses notified() const noexcept;

  // Stores the classes. If that changes them, it waits until the other processes have had the time to read them.
  // Returns false, and stores nothing, while the upgrade of a cluster is not finished.
  Task<Result<bool>> change(EventClasses classes, Deadline deadline);

  // Whether to call `refresh`: until it has succeeded once, and then regularly if the store is shared.
  [[nodiscard]] bool due(MonotonicTime now) const noexcept { return now >= next_refresh_; }
  Task<void> refresh();

 private:
  // Reads and writes may end in any order, so only a newer record counts.
  void adopt(EventClasses classes, Tick written);

  Transactor& transactor_;
  const bool is_shared_;
  MonotonicTime next_refresh_ = MonotonicTime::min();
  std::atomic<EventClasses> classes_{0};
  Mutex mutex_;
  Tick adopted_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
