// Writes: stamp, send, and send again when the store proves that newer writes came first.
//
// Success means applied. Only a client that asks for it (WriteRequest::accepts_queued) can be answered while its write
// is only in the queue.
//
// A write takes one of two paths. The direct path is this server's own transaction (group_commit.h). There the store
// may give the write a version above the record's, so other writers of the key never make it fail. The queue path
// exists where there is a queue: the write is published with a confirm, applied by a worker, and answered by the
// worker's reply. When newer writes came first on this path, the write is sent again directly. When the queue or the
// workers do not respond, the same mutation (same version, same op id) goes directly, too. If the queued copy arrives
// later, it is 'already applied'.
//
// While the store is away, a write waits through the failover. It stays out of the queue meanwhile, unless its client
// accepts that, so that a failure certainly has no effect.
//
// Conditional writes always go directly, because a condition is decided once, while the client waits. So do, for a
// while, writes of keys whose records are far ahead of this server's clock. Such a write is always older than the
// record, and once newer writes have filled the record's history, nothing proves any more that a queued copy was not
// applied. All writes go directly while this server and the store disagree on the time.
//
// With `queue_when_slow`, all writes go directly while the store is fast. A write that gets no answer within
// `store_slow_after` also enters the queue, with the same version. Later writes enter only the queue, except one per
// `store_tried_every`. When the store answers that one in time, all writes go directly again.
//
// Order of effects: the write is durable, then the time has passed its version (core/hybrid_clock.h), then it is
// answered.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <atomic>
#include <optional>

#include "core/hybrid_clock.h"
#include "service/cache_generations.h"
#include "service/enqueuer.h"
#include "service/group_commit.h"
#include "service/op_ids.h"

namespace armazem {

struct WriteRequest {
  Mutation::Kind kind = Mutation::Kind::put;
  Key key;
  Value value = {};
  Condition condition = {};
  std::int64_t ttl_seconds = 0;  // 0: lives for ever
  std::optional<std::uint64_t> expires_at_ms = {};  // Unix milliseconds, in place of `ttl_seconds`
  std::optional<OpId> op = {};  // of a request with an Idempotency-Key; else a random one is drawn
  bool respond_async = false;  // Prefer: respond-async: do not wait for the decision
  std::optional<std::chrono::seconds> wait = {};  // Prefer: wait=N
  Version after = {};  // Armazem-Min-Version: the write waits until it gets a higher version
  bool caller_waits_for_time = false;  // It calls HybridClock::wait_to_answer once, for several writes in a row.
  ClientTag client = ClientTag::none;

  [[nodiscard]] bool accepts_queued() const noexcept { return respond_async || wait.has_value(); }
};

struct WriteAnswer {
  enum class Kind {
    created,
    replaced,
    deleted,
    nothing_to_delete,
    condition_failed,
    accepted,  // durable in the queue; workers will decide it
  };
  Kind kind = Kind::created;
  Version version;  // of the write; for condition_failed the live record's, nil when there is none
  bool replayed = false;
};

struct WriteResult {
  Version operation;  // names the write, whatever became of it: the last stamp it was sent with
  Result<WriteAnswer> answer;
  bool by_queue = false;  // so the time was spent there
};

struct WriterOptions {
  std::chrono::milliseconds queue_wait{5'000};  // for a busy worker's decision, before the write goes directly
  std::chrono::milliseconds store_timeout{10'000};  // of the direct path
  std::chrono::milliseconds ahead_for{60'000};  // A key that was far ahead goes directly for at most this long.
  bool queue_when_slow = false;  // skip the queue while the store is fast
  std::chrono::milliseconds store_slow_after{500};
  std::chrono::milliseconds store_tried_every{1'000};  // while it is slow: by one write
  // A write waits this long for a store that is unavailable. Our client libraries give up after 10 s.
  std::chrono::milliseconds failover_wait{9'000};
};

class Writer {
 public:
  // All must outlive the writer; `queue` may be null. If there are `generations`, they tell whether the store is away.
  Writer(GroupCommit& store, Enqueuer* queue, HybridClock& clock, OpIdSource& ops, const TimeSource& time,
         WriterOptions options = {}, const CacheGenerations* generations = nullptr) noexcept
      : store_(store),
        queue_(queue),
        generations_(generations),
        clock_(clock),
        ops_(ops),
        time_(time),
        options_(options) {}

  // Durable when it returns without an error. Errors as in GroupCommit::submit. outcome_unknown: the write may have been
  // applied, or a copy of it may still be.
  Task<WriteResult> write(WriteRequest request);

  // Brings records back under the versions that they had, by the direct path. Each one without an error is durable:
  // `applied` unless the key holds something newer (`superseded` or `indeterminate`), which then stays.
  Task<std::vector<Result<Outcome>>> restore(std::vector<Mutation> mutations);

 private:
  struct Attempt {
    bool accepted = false;  // durable in the queue, not decided: `outcome` says nothing
    bool may_be_queued = false;  // a copy may still arrive at the store
    Result<Outcome> outcome = Outcome{};
  };
  Task<std::vector<Result<Outcome>>> submit_when_unlocked(const std::vector<Mutation>& mutations);
  Task<Result<Outcome>> wait_for_lock(const Mutation& mutation, Deadline until);
  Task<Result<Outcome>> submit_through_failover(const Mutation& mutation, Deadline until);
  Task<Attempt> send(Mutation mutation, const WriteRequest& request, DecisionWait wait, bool overtaken);
  Task<Attempt> try_directly(const Mutation& mutation, const WriteRequest& request, DecisionWait wait);
  Task<Attempt> queue_after(const Error& error, const Mutation& mutation, const WriteRequest& request,
                            DecisionWait wait);
  Task<Attempt> send_by_queue(const Mutation& mutation, const WriteRequest& request, DecisionWait wait);
  [[nodiscard]] Deadline direct_deadline(const WriteRequest& request) const;
  [[nodiscard]] bool store_is_away() const noexcept { return generations_ != nullptr && generations_->store_is_away(); }
  [[nodiscard]] bool skips_queue();
  void observe(const Key& key, const Version& current);
  [[nodiscard]] bool is_ahead(const Key& key) const;

  GroupCommit& store_;
  Enqueuer* const queue_;
  const CacheGenerations* const generations_;
  HybridClock& clock_;
  OpIdSource& ops_;
  const TimeSource& time_;
  const WriterOptions options_;
  // Keys that go directly, and until when. Each place remembers the last one.
  std::array<std::atomic<std::uint64_t>, 256> ahead_{};
  std::atomic<MonotonicClock::rep> store_tried_at_{0};  // the next time that a write tries a slow store; 0: it is fast
};

}  // namespace armazem
