// The settings that CONFIG SET has changed.
//
// notify-keyspace-events is a record of the store, so it lasts. On one server the others end with the process, as in
// Redis. In a shared store they are a second record, so that all processes have the same.
//
// Thread rule: any thread, but `due` and `refresh` on one executor.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <span>
#include <string>
#include <string_view>

#include "core/mutex.h"
#include "resp/commands/event_classes.h"
#include "resp/config/setting_forms.h"
#include "resp/store_calls.h"

namespace armazem::resp {

inline constexpr std::string_view notification_setting = "notify-keyspace-events";
inline constexpr std::string_view timeout_setting = "timeout";

class LiveSettings {
 public:
  // `is_shared`: other processes use the same store. `transactor` must outlive the settings.
  LiveSettings(Transactor& transactor, bool is_shared) noexcept : transactor_(transactor), is_shared_(is_shared) {}

  // Returns them as this process knows them.
  [[nodiscard]] SettingValues values() const;
  // Returns 0 unless the classes name both an event and a kind of channel.
  [[nodiscard]] EventClasses notified() const noexcept;
  // Returns 0 if idle connections stay open.
  [[nodiscard]] std::chrono::seconds idle_timeout() const noexcept {
    return idle_timeout_.load(std::memory_order_relaxed);
  }

  // Changes all of them or none. Then it waits until the other processes have had the time to read them.
  Task<Result<void>> change(SettingValues changed, Deadline deadline);

  // Whether to call `refresh`: until it has succeeded once, and then regularly if the store is shared.
  [[nodiscard]] bool due(MonotonicTime now) const noexcept { return now >= next_refresh_; }
  Task<void> refresh();

 private:
  // Takes both records. Reads and writes may end in any order, so only a newer one counts.
  void adopt(std::span<const Observation> records);
  void take(const SettingValues& changed) REQUIRES(mutex_);

  Transactor& transactor_;
  const bool is_shared_;
  MonotonicTime next_refresh_ = MonotonicTime::min();
  std::atomic<EventClasses> classes_{0};
  std::atomic<std::chrono::seconds> idle_timeout_{};
  mutable Mutex mutex_;
  SettingValues values_ GUARDED_BY(mutex_);
  std::array<Version, 2> adopted_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
