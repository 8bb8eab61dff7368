// Counts the keys of each database for INFO.
//
// A small database is counted while the client waits. One that turns out to be large is left to the background: that
// counts it for a tenth of the time, only after a client has asked, and then rests. Meanwhile INFO gets the last count.
// A store with a ledger does the counting itself, at the same pace, and then keeps its counts up to date.
//
// Thread rule: any loop, but `tick` on one executor.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "async/event.h"
#include "async/line.h"
#include "async/scope.h"
#include "core/mutex.h"
#include "core/redis_names.h"
#include "resp/introspection/ledger_calls.h"
#include "service/lister.h"

namespace armazem::resp {

class KeyCensus {
 public:
  struct Count {
    std::uint64_t keys = 0;
    std::uint64_t expiring = 0;
    double expiry_sum_ms = 0;  // It adds up Unix times.
    MonotonicTime begun = {};
    bool is_complete = false;  // Otherwise the database has at least these keys.
  };
  // A database has no count until the store has answered for it.
  using Counts = std::array<std::optional<Count>, redis_databases>;

  // All must outlive the census. `ledger` may be null.
  KeyCensus(Lister& lister, KeyLedger* ledger, const TimeSource& time) noexcept
      : lister_(lister), ledger_(ledger), time_(time) {}

  // Counts the small databases again. Concurrent calls share the work. If the store fails, the old counts stay.
  Task<void> refresh(Deadline deadline);
  // It is the same, but returns after about a second, and the refresh then goes on alone.
  Task<void> refresh_briefly(std::chrono::milliseconds store_timeout);
  // Whether a client that did not ask for the keyspace by name should get the counts as they are.
  [[nodiscard]] bool is_recent() const;
  // It also asks for a new count of the large databases whose count is old for their size.
  [[nodiscard]] Counts counts();
  // Asks for a new count of all large databases.
  void want_all();
  // Call it after a flush. The next refresh then counts this database, also if it was large.
  void note_flush(int database);

  // Call it a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);

  LedgerCalls ledger_calls;

 private:
  // One pass through a database.
  struct Walk {
    int database = 0;
    Count count = {};
    std::optional<std::string> position = {};
    std::size_t pages = 0;  // Those that large values have cut short do not count.
    std::uint64_t value_bytes = 0;
    MonotonicClock::duration busy = {};

    [[nodiscard]] bool is_large() const noexcept;
  };
  struct Database {
    std::optional<Count> count;
    bool is_large = false;  // A refresh does not count it.
    bool is_for_background = false;  // It is large, or the last refresh had no time for it.
    bool is_wanted = false;
    MonotonicTime rests_until = MonotonicTime::min();
    MonotonicTime flushed = MonotonicTime::min();
  };
  // A caller of `refresh_briefly`.
  struct Waiter {
    MonotonicTime asked;
    OneShot<bool>* released;
  };

  // Asks a few times, until its counts are complete.
  Task<void> ask_ledger();
  Task<bool> count_page(Walk& walk, Deadline deadline);
  // It may name databases that are empty.
  Task<std::optional<std::array<bool, redis_databases>>> find_used_databases(Deadline deadline);
  Task<void> count_small_databases(Deadline deadline);
  Task<void> refresh_for_waiters(std::chrono::milliseconds store_timeout);
  void release_waiters(MonotonicTime asked_until, Wakeups& woken) REQUIRES(mutex_);
  Task<void> take_turn();
  bool publish(const Walk& walk);
  [[nodiscard]] bool is_too_large(int database) const;
  [[nodiscard]] bool has_refreshed_since(MonotonicTime time) const;
  void note_refresh(std::optional<MonotonicTime> ended_one_begun, MonotonicTime recent_until);
  [[nodiscard]] bool has_walks() const noexcept;

  Lister& lister_;
  KeyLedger* const ledger_;
  const TimeSource& time_;
  Line refreshing_{1};

  // These three belong to the executor of `tick`.
  std::array<std::optional<Walk>, redis_databases> walks_;
  std::size_t next_walk_ = 0;
  MonotonicTime next_turn_ = MonotonicTime::min();

  mutable Mutex mutex_;
  std::array<Database, redis_databases> databases_ GUARDED_BY(mutex_);
  std::optional<MonotonicTime> refresh_begun_ GUARDED_BY(mutex_);  // It is that of the last one that ended.
  MonotonicTime recent_until_ GUARDED_BY(mutex_) = MonotonicTime::min();
  MonotonicTime last_flush_ GUARDED_BY(mutex_) = MonotonicTime::min();
  bool is_ledger_counting_ GUARDED_BY(mutex_) = false;
  std::deque<Waiter> waiters_ GUARDED_BY(mutex_);  // The oldest comes first.
  bool serves_waiters_ GUARDED_BY(mutex_) = false;  // It is true while `refresh_for_waiters` runs.
  BackgroundTasks refreshes_;  // It comes last, because its destructor waits for that task.
};

}  // namespace armazem::resp
