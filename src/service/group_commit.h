// Group commit: writes of many requests share one store transaction.
//
// While one batch is with the store, the next one gathers, and a single write is sent at once when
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
// Small writes do not wait for a whole line of uploads. After each batch with many bytes, they get one of their own
// (passing_rule.h). If the store takes two batches at once, they also go on while a very large item is written.
//
// The embedded store can decide further batches during a sync, and a slow disk may be worth a short wait for returning
// clients. commit_pacing.h has both rules.
//
// Thread rule: `submit` and `expire` from any thread. The loop that feeds the store runs on the executor given at
// construction (for a blocking store the store's own executor, which saves a hand-over per batch).
//
// Order of effects: the change is durable and the cache knows it, before any caller of its batch resumes. Only a
// transaction that takes a ticket resumes earlier.
#pragma once

#include <list>

#include "async/gatherer.h"
#include "async/scope.h"
#include "core/limits.h"
#include "core/time.h"
#include "service/applier.h"
#include "service/commit_pacing.h"
#include "service/passing_rule.h"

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
  bool store_takes_two_batches = false;
  CommitPipeline pipeline = CommitPipeline::automatic;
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

  // Returns how long large transactions have held the other writes so far.
  [[nodiscard]] MonotonicClock::duration paused_time() const noexcept { return paused_time_; }

  // Ends the calls whose deadline has passed. To be called a few times per second.
  void expire(MonotonicTime now);

  // Refuses new mutations, lets the store finish those that wait, and returns when none is left. Not on the executor.
  void close();

 private:
  using Writes = Gatherer<Mutation, Outcome>;
  using Transactions = Gatherer<std::shared_ptr<Transaction>, Ending>;

  // The calls that have been taken for one batch.
  struct Calls {
    explicit Calls(GroupCommit& owner) : writes(owner.writes_), transactions(owner.transactions_) {}
    [[nodiscard]] std::size_t bytes() const noexcept;
    [[nodiscard]] BatchOutline outline() const noexcept;
    void answer(const Result<BatchResult>& decided);

    Writes::Batch writes;
    Transactions::Batch transactions;
  };
  // A batch whose calls wait for its ticket. They keep their deadlines.
  struct Unsynced {
    Unsynced(GroupCommit& owner, BatchResult result)
        : calls(owner), decided(std::move(result)), stalls_at(owner.time_.now() + stall_time(decided->sync_time)) {}

    Calls calls;
    Result<BatchResult> decided;
    MonotonicTime stalls_at;
  };

  Task<void> run();
  // These return false if they have found none.
  [[nodiscard]] bool take_in_order(Calls& calls);
  [[nodiscard]] bool take_passing(Calls& calls, PassingRule rule);
  [[nodiscard]] bool exceeds_a_batch(const std::vector<std::size_t>& sizes) const noexcept;
  Task<void> commit(Calls& calls);
  Task<void> commit_beside_small_ones(Calls& large, PassingRule rule);
  Task<void> commit_and_signal(Calls& large);
  void answer_after_sync(Calls& calls, BatchResult decided);
  // Returns true if no batch may begin now. The end of a sync then signals `work_`.
  [[nodiscard]] bool waits_for_sync(bool closing);
  void wait_for_callers(std::size_t count);
  void on_submission();
  [[nodiscard]] std::size_t waiting() const { return writes_.waiting() + transactions_.waiting(); }
  // Returns the time that the batch has worked.
  static std::chrono::nanoseconds charge(Calls& calls, const BatchResult& result);
  [[nodiscard]] GathererOptions waiting_calls();
  // Moves the deadlines by the part of the pause that has passed since the last call.
  void count_pause(MonotonicTime now) REQUIRES(pause_mutex_);
  void pause_until(MonotonicTime end);

  Applier& applier_;
  Executor& executor_;
  const TimeSource& time_;
  const GroupCommitOptions options_;
  // These belong to the executor.
  std::chrono::nanoseconds work_time_ = options_.work_time_min;
  std::chrono::nanoseconds sync_time_{0};  // The store has reported it with the last batch.
  bool is_writing_large_ = false;
  PipelineRule pipeline_rule_{options_.pipeline};
  ReturnRule return_rule_;

  Counter batches_{"armazem_batcher_batches_total", "Batches handed to the store."};
  Counter mutations_{"armazem_batcher_mutations_total", "Mutations handed to the store."};
  Counter refused_{"armazem_batcher_refused_total", "Writes refused because too many were waiting."};
  Event work_;  // or `closing_`
  Writes writes_{waiting_calls(), [this] { on_submission(); }};
  Transactions transactions_{waiting_calls(), [this] { on_submission(); }};
  Reading pending_{"armazem_batcher_pending", "Writes waiting for a batch.",
                   [this] { return static_cast<double>(waiting()); }};
  Mutex unsynced_mutex_;
  std::list<Unsynced> unsynced_ GUARDED_BY(unsynced_mutex_);
  std::size_t unsynced_bytes_ GUARDED_BY(unsynced_mutex_) = 0;
  bool waits_for_sync_ GUARDED_BY(unsynced_mutex_) = false;
  Mutex return_mutex_;
  ConditionVariable callers_returned_;
  std::atomic<std::size_t> awaited_callers_{0};
  Mutex pause_mutex_;
  MonotonicTime pause_counted_to_ GUARDED_BY(pause_mutex_);
  MonotonicTime pause_end_ GUARDED_BY(pause_mutex_);
  std::atomic<MonotonicClock::duration> paused_time_{MonotonicClock::duration(0)};  // It changes under that mutex.
  std::atomic<bool> closing_{false};
  BackgroundTasks loop_;
};

}  // namespace armazem
