// Group commit: writes of many requests share one store transaction.
//
// No artificial delay: while one batch is with the store, the next one gathers, and a single write is sent at once when
// nothing is in progress. A batch is only an envelope: every mutation and transaction is decided and answered on its
// own. The two wait in separate lines, so that heavy transactions never keep a mutation out of the next batch.
//
// Fairness: the time of each batch is charged to the clients of its items, and the client that has used the least goes
// first (async/fair_queue.h). A batch ends after a few milliseconds of work. Then other users of the executor, such as
// the sweep, have their turn.
//
// A large transaction shares its batch with no other. Its time does not count against the deadlines of the writes that
// wait for it, so they pause and do not fail.
//
// Items with many bytes have a lane of their own, so a small write never waits for more than one batch of them. The lanes
// take turns on a blocking store, and otherwise run at once. Their calls have no order, like those of two servers.
//
// Thread rule: `submit` and `expire` from any thread. The loop that feeds the store runs on the executor given at
// construction (for a blocking store the store's own executor, which saves a hand-over per batch).
//
// Order of effects: the applier has returned, so the change is durable and the cache knows it, before any caller of its
// batch resumes.
#pragma once

#include <array>
#include <limits>
#include <memory>
#include <optional>

#include "async/gatherer.h"
#include "async/scope.h"
#include "core/limits.h"
#include "core/time.h"
#include "service/applier.h"

namespace armazem {

struct GroupCommitOptions {
  std::size_t batch_mutations_max = limits::batch_mutations_max;
  std::size_t batch_bytes_max = limits::batch_bytes_max;
  std::size_t pending_mutations_max = limits::pending_mutations_max;
  std::size_t pending_bytes_max = limits::pending_bytes_max;
  std::size_t transaction_bytes_max = limits::transaction_bytes_max;
  std::size_t page_bytes = limits::page_bytes_default;
  // A batch works for as long as the last one waited for its commit, within these bounds. A slow disk gets larger ones.
  std::chrono::milliseconds work_time_min{4};
  std::chrono::milliseconds work_time_max{20};
  // How long one store call may take. A request's own deadline may be shorter, and ends only that request.
  std::chrono::milliseconds store_timeout{10'000};
  std::chrono::milliseconds large_extra_time{0};  // A batch with a large transaction may take this much longer.
  std::size_t small_item_bytes_max = std::numeric_limits<std::size_t>::max();  // Larger ones use the second lane.
};

class GroupCommit {
 public:
  // `applier`, `executor` and `time` must outlive it.
  GroupCommit(Applier& applier, Executor& executor, const TimeSource& time, GroupCommitOptions options);
  GroupCommit(const GroupCommit&) = delete;
  GroupCommit& operator=(const GroupCommit&) = delete;
  ~GroupCommit();

  // The outcome once it is durable. No effect: overloaded (too many mutations wait already), unavailable (closing),
  // deadline_exceeded (the time ran out before the store got the mutation). outcome_unknown: the store got it and did
  // not answer in time.
  Task<Result<Outcome>> submit(Mutation mutation, Deadline deadline, DeadlineKind deadline_kind = DeadlineKind::soft);
  Task<std::vector<Result<Outcome>>> submit_all(std::vector<Mutation> mutations, Deadline deadline);
  // The same for a transaction. One that was postponed keeps its place, or heavy ones could pass it for ever.
  Task<Result<Ending>> submit(std::shared_ptr<Transaction> transaction, Deadline deadline,
                              std::optional<MonotonicTime> first_tried = {});
  [[nodiscard]] std::size_t transaction_bytes_max() const noexcept { return options_.transaction_bytes_max; }
  [[nodiscard]] std::chrono::milliseconds store_timeout() const noexcept { return options_.store_timeout; }
  [[nodiscard]] std::chrono::milliseconds large_extra_time() const noexcept { return options_.large_extra_time; }

  // Ends the calls whose deadline has passed. To be called a few times per second.
  void expire(MonotonicTime now);

  // Refuses new mutations, lets the store finish those that wait, and returns when none is left. Not on the executor.
  void close();

 private:
  using Writes = Gatherer<Mutation, Outcome>;
  using Transactions = Gatherer<std::shared_ptr<Transaction>, Ending>;

  struct Lane {
    explicit Lane(const GathererOptions& options)
        : writes(options, [this] { work.signal(); }), transactions(options, [this] { work.signal(); }) {}
    [[nodiscard]] std::size_t waiting() const { return writes.waiting() + transactions.waiting(); }

    Event work;  // Closing signals it, too.
    Writes writes;
    Transactions transactions;
    MonotonicTime pause_end;  // It is guarded by `pause_mutex_`.
  };

  [[nodiscard]] Lane& lane_for(std::size_t bytes) noexcept {
    return lanes_[bytes > options_.small_item_bytes_max ? 1 : 0];
  }
  Task<void> run(Lane& lane);
  // Returns the time that the batch has worked.
  static std::chrono::nanoseconds charge(Writes::Batch& writes, Transactions::Batch& transactions,
                                         const BatchResult& result);
  [[nodiscard]] GathererOptions waiting_calls();
  // Moves the deadlines by the part of the pause that has passed since the last call.
  void count_pause(MonotonicTime now) REQUIRES(pause_mutex_);
  void pause_until(Lane& lane, MonotonicTime end);

  Applier& applier_;
  const TimeSource& time_;
  const GroupCommitOptions options_;

  Counter batches_{"armazem_batcher_batches_total", "Batches handed to the store."};
  Counter mutations_{"armazem_batcher_mutations_total", "Mutations handed to the store."};
  Counter refused_{"armazem_batcher_refused_total", "Writes refused because too many were waiting."};
  std::array<Lane, 2> lanes_{Lane(waiting_calls()), Lane(waiting_calls())};
  Reading pending_{"armazem_batcher_pending", "Writes waiting for a batch.",
                   [this] { return static_cast<double>(lanes_[0].waiting() + lanes_[1].waiting()); }};
  Mutex pause_mutex_;
  MonotonicTime pause_counted_to_ GUARDED_BY(pause_mutex_);
  std::atomic<bool> closing_{false};
  BackgroundTasks loop_;
};

}  // namespace armazem
