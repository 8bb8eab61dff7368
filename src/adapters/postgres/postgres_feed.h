// The feed of the SQL store (ports/feed.h, docs/design/changes.md).
//
// While there is demand, one connection of its own reads the change log. The log alone is reliable: NOTIFY has no
// payload and only says "read now", and a poll covers what is not notified. CockroachDB and poolers have no LISTEN, so
// the poll is faster there while changes arrive.
//
// NOTIFY follows a commit in a transaction of its own. Inside the write it would hold a lock of the whole server while
// the commit waits for a standby. It is sent only for messages and for the shapes that clients can wait for, and at most
// once in a millisecond. The waiters of this process are woken at once, without the log.
//
// Thread rule: any thread. It works on the loop of its pool.
#pragma once

#include <atomic>
#include <functional>
#include <optional>

#include "adapters/postgres/feed_cursor.h"
#include "adapters/postgres/pool.h"
#include "adapters/postgres/row_writes.h"

namespace armazem {

class PostgresFeed final : public FeedWithListeners {
 public:
  using Notify = std::function<Task<Result<PgResult>>(Deadline)>;

  // The references must outlive the feed. `notify` runs sql::notify on any connection.
  PostgresFeed(PgPool& pool, ChangeLog& log, const PgTarget& target, const PostgresOptions& options, Notify notify);
  // It waits for its work, so `begin_close` must have been called. Not from a loop.
  ~PostgresFeed() override { work_.wait(); }

  void begin_close();
  Task<Result<void>> ready(Deadline deadline) override;
  [[nodiscard]] bool is_stalled() const noexcept override;
  Task<void> catch_up() override;
  // Call it when these rows are committed.
  void after_commit(RowWrites& writes, bool can_notify);

 private:
  void add_demand() noexcept override;
  void remove_demand() noexcept override { --demands_; }

  Task<Result<void>> wait_for_position(Deadline deadline);
  Task<void> send_notifications();
  Task<void> serve_demands();
  Task<void> follow_log();
  // Returns false after some time without demand. Then the position is given up.
  [[nodiscard]] bool is_wanted();
  Task<Result<void>> connect();
  Task<Result<void>> find_position();
  Task<Result<void>> read_and_wait(FeedCursor& cursor);
  Task<Result<void>> check_primary();
  Task<void> wait_for_notification(MonotonicClock::duration span);
  Task<void> end_late_waits();
  Task<void> end_wait_at(MonotonicTime time);

  PgPool& pool_;
  ChangeLog& log_;
  const std::chrono::milliseconds poll_interval_;
  const Notify notify_;

  std::atomic<std::size_t> demands_{0};
  std::atomic<bool> had_demand_{false};  // The reader clears it, so that it also notices a short demand.
  std::atomic<bool> has_position_{false};
  std::atomic<bool> closing_{false};
  std::atomic<MonotonicTime> advanced_at_{MonotonicTime()};  // The reader last found events or the end of the log then.
  std::atomic<MonotonicTime> told_until_{MonotonicTime()};  // The listeners have all commits from before this time.
  std::atomic<bool> can_notify_{false};
  Event demanded_;
  Event must_notify_;

  // These belong to the loop.
  PgConnection connection_;
  std::optional<FeedCursor> cursor_;
  FeedEvents events_;
  FeedGap next_gap_ = FeedGap::start;
  bool is_following_ = false;
  MonotonicTime wanted_at_;
  MonotonicTime last_event_at_;
  MonotonicTime primary_checked_at_;
  TaskScope timers_{pool_.loop};

  Counter reads_{"armazem_feed_reads_total", "Reads of the SQL change log for waiting clients and subscribers."};
  Counter notifications_{"armazem_feed_notifications_total", "NOTIFY statements that told other processes to read."};
  Counter failures_{"armazem_feed_failures_total", "Reads of the feed and NOTIFY statements that failed."};
  BackgroundTasks work_;
};

}  // namespace armazem
