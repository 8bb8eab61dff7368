#include "service/writer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/key.h"
#include "core/limits.h"
#include "service/failover_wait.h"

namespace armazem {
namespace {

constexpr std::chrono::milliseconds restore_pause_min{100};
constexpr std::chrono::milliseconds restore_pause_max{1000};

WriteAnswer::Kind answer_kind(Effect effect) noexcept {
  switch (effect) {
    case Effect::created: return WriteAnswer::Kind::created;
    case Effect::created_or_replaced:
    case Effect::replaced: return WriteAnswer::Kind::replaced;
    case Effect::deleted: return WriteAnswer::Kind::deleted;
    case Effect::nothing_to_delete: return WriteAnswer::Kind::nothing_to_delete;
  }
  return WriteAnswer::Kind::created;
}

// Half of a key's hash, and a time in seconds.
std::uint64_t ahead_entry(std::uint64_t hash, MonotonicTime time) noexcept {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
  return hash >> 32 << 32 | static_cast<std::uint32_t>(seconds);
}

Error record_damaged() { return {ErrorCode::data_damaged, "the stored record fails its checks; nothing was changed"}; }
bool is_locked(const Result<Outcome>& outcome) noexcept { return outcome && outcome->verdict == Verdict::locked; }
Error key_locked() {
  return {ErrorCode::unavailable, "another program keeps this key locked in the database, or a flush has not ended"};
}

// A lost primary refuses connections, or does not answer.
bool may_be_failover(const Error& error) noexcept {
  return error.code == ErrorCode::unavailable || error.code == ErrorCode::deadline_exceeded ||
         error.code == ErrorCode::outcome_unknown;
}

// Each write has its own, so that those that failed together do not come back together.
std::chrono::milliseconds pause_before_retry(const Mutation& mutation) noexcept {
  return std::chrono::milliseconds(100 + mutation.version.op().bits() % 100);
}

Result<WriteAnswer> final_answer(const Outcome& outcome) {
  switch (outcome.verdict) {
    case Verdict::applied: return WriteAnswer{answer_kind(outcome.effect), outcome.version, outcome.replayed};
    case Verdict::condition_failed: return WriteAnswer{WriteAnswer::Kind::condition_failed, outcome.current, false};
    case Verdict::refused: return fail(ErrorCode::internal, "the store can never take this write; nothing was changed");
    case Verdict::damaged: return fail(record_damaged());
    case Verdict::superseded:
    case Verdict::indeterminate:
    case Verdict::too_old:
    case Verdict::locked:
      return fail(ErrorCode::outcome_unknown,
                  "newer writes of this key came first; whether this one was applied is unknown");
  }
  return fail(ErrorCode::internal, "unknown verdict");
}

}  // namespace

Task<WriteResult> Writer::write(WriteRequest request) {
  while (const auto until = clock_.wait_to_stamp_above(request.after.tick())) co_await sleep_until(*until);
  // From the wall clock: the version can be hours ahead of it when a clock was set back.
  if (request.ttl_seconds > 0) {
    request.expires_at_ms = time_.wall_ms() + static_cast<std::uint64_t>(request.ttl_seconds) * 1000;
  }
  const OpId op = request.op ? *request.op : ops_.next();
  Version version = clock_.stamp(op);
  if (request.kind == Mutation::Kind::put && request.expires_at_ms && *request.expires_at_ms <= time_.wall_ms()) {
    // It would delete what is stored now.
    co_return WriteResult{version,
                          fail(ErrorCode::invalid_argument, "the value has already expired; nothing was changed")};
  }
  // It is the client's wait, so there is one for all stamps.
  DecisionWait wait{.until = time_.now() + options_.queue_wait, .may_stay_queued = request.accepts_queued()};
  if (request.wait) wait.until = time_.now() + *request.wait;
  if (request.respond_async) wait.until = MonotonicTime::min();
  const Deadline retry_until = Deadline::after(time_.now(), 2 * options_.store_timeout);
  for (bool overtaken = false;; overtaken = true) {
    Mutation mutation{request.kind, request.key, request.value, version, request.condition, request.expires_at_ms};
    mutation.client = request.client;
    mutation.keeps_receipt = request.op.has_value();
    const Attempt attempt = co_await send(std::move(mutation), request, wait, overtaken);
    const bool applied = !attempt.accepted && attempt.outcome && attempt.outcome->verdict == Verdict::applied;
    const Version answered = applied ? attempt.outcome->version : version;
    // The next stamp of this server is above its own, but not above one that follows a record's.
    const bool caller_waits = request.caller_waits_for_time && !overtaken && answered == version;
    if ((attempt.accepted || applied) && !caller_waits) {
      while (const auto until = clock_.wait_to_answer(answered.tick())) co_await sleep_until(*until);
    }
    if (attempt.accepted) {
      co_return WriteResult{version, WriteAnswer{WriteAnswer::Kind::accepted, version, false}, true};
    }
    if (!attempt.outcome) co_return WriteResult{version, fail(attempt.outcome.error()), attempt.may_be_queued};
    const Outcome& outcome = *attempt.outcome;
    if (outcome.verdict == Verdict::superseded || outcome.verdict == Verdict::indeterminate) {
      observe(request.key, outcome.current);
    }
    // Only a write that was not applied may be sent again. Either the record's history proves it (superseded), or the
    // queue holds no copy. An earlier request with the same Idempotency-Key would then be older than the history, and
    // its repetition counts as a new write.
    const bool never_applied =
        outcome.verdict == Verdict::superseded || (outcome.verdict == Verdict::indeterminate && !attempt.may_be_queued);
    if (!never_applied) co_return WriteResult{version, final_answer(outcome), attempt.may_be_queued};
    // Only a crowd of more than `history_entries_max` writers of one key comes here twice.
    if (retry_until.expired(time_.now())) {
      co_return WriteResult{version,
                            fail(ErrorCode::overloaded, "too many clients write this key; nothing was changed")};
    }
    version = std::max(clock_.stamp(op), HybridClock::stamp_above(outcome.current, op));
  }
}

Task<std::vector<Result<Outcome>>> Writer::restore(std::vector<Mutation> mutations) {
  Tick newest;
  for (Mutation& mutation : mutations) {
    mutation.restores = true;
    newest = std::max(newest, mutation.version.tick());
  }
  // A client chooses these versions. While one lay in the future, it would hold up or supersede other writes.
  while (const auto until = clock_.wait_to_stamp_above(newest)) co_await sleep_until(*until);
  while (const auto until = clock_.wait_to_answer(newest)) co_await sleep_until(*until);
  std::vector<Result<Outcome>> outcomes = co_await submit_when_unlocked(mutations);
  for (Result<Outcome>& outcome : outcomes) {
    if (is_locked(outcome)) outcome = fail(key_locked());
    if (outcome && outcome->verdict == Verdict::damaged) outcome = fail(record_damaged());
  }
  co_return outcomes;
}

// A running flush withholds whole batches of an import, so the pauses grow.
Task<std::vector<Result<Outcome>>> Writer::submit_when_unlocked(const std::vector<Mutation>& mutations) {
  const Deadline until = Deadline::after(time_.now(), options_.store_timeout);
  std::vector<Result<Outcome>> outcomes = co_await store_.submit_all(mutations, until);
  for (auto pause = restore_pause_min; std::ranges::any_of(outcomes, is_locked) && !until.expired(time_.now() + pause);
       pause = std::min(2 * pause, restore_pause_max)) {
    co_await sleep_until(time_.now() + pause);
    std::vector<Mutation> locked;
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      if (is_locked(outcomes[i])) locked.push_back(mutations[i]);
    }
    const Deadline deadline = Deadline::after(time_.now(), options_.store_timeout);
    std::vector<Result<Outcome>> newer = co_await store_.submit_all(std::move(locked), deadline);
    auto next = newer.begin();
    for (Result<Outcome>& outcome : outcomes) {
      if (is_locked(outcome)) outcome = std::move(*next++);
    }
  }
  co_return outcomes;
}

// Another program keeps the key locked, and there is no other way to write it.
Task<Result<Outcome>> Writer::wait_for_lock(const Mutation& mutation, Deadline until) {
  while (true) {
    const MonotonicTime next = time_.now() + pause_before_retry(mutation);
    if (until.expired(next)) co_return fail(key_locked());
    co_await sleep_until(next);
    Result<Outcome> outcome = co_await store_.submit(mutation, until);
    if (!is_locked(outcome)) co_return outcome;
  }
}

Task<Result<Outcome>> Writer::submit_through_failover(const Mutation& mutation, Deadline until) {
  FailoverWait wait(time_, options_.failover_wait, until);
  Result<Outcome> outcome = co_await store_.submit(mutation, until);
  while (co_await wait.wants_repeat(outcome)) outcome = co_await store_.submit(mutation, until);
  if (is_locked(outcome)) outcome = co_await wait_for_lock(mutation, until);
  co_return outcome;
}

// `overtaken`: the store has proved that newer writes came first, so the mutation now goes to the store directly.
Task<Writer::Attempt> Writer::send(Mutation mutation, const WriteRequest& request, DecisionWait wait, bool overtaken) {
  const bool conditional = mutation.condition.kind != Condition::Kind::none;
  const bool too_large = mutation.value.bytes.size() > limits::queued_value_bytes_max;
  const bool ahead = is_ahead(mutation.key) || !clock_.orders_writes();
  // An overtaken write already has a version above the record's.
  const bool by_queue = queue_ != nullptr && !conditional && !too_large && (overtaken ? wait.may_stay_queued : !ahead);
  if (!by_queue || overtaken) {
    // The client waits, and no copy in the queue can win: so the store may stamp it above the record.
    mutation.may_restamp = true;
    const auto abandoned = std::make_shared<std::atomic<bool>>(false);
    mutation.abandoned = abandoned;
    // With the queue as an alternative, it waits no longer than for a worker, but long enough for a fast store.
    const MonotonicTime soon = time_.now() + options_.store_slow_after;
    auto submitting = by_queue ? store_.submit(mutation, Deadline::at(std::max(wait.until, soon)), DeadlineKind::firm)
                               : submit_through_failover(mutation, direct_deadline(request));
    Result<Outcome> outcome = co_await std::move(submitting);
    if (is_locked(outcome)) outcome = fail(key_locked());
    // The store may still have this copy. It must not replace what others write from now on.
    if (!outcome) abandoned->store(true);
    if (outcome || !by_queue) co_return Attempt{.outcome = std::move(outcome)};
    mutation.may_restamp = false;
    co_return co_await queue_after(outcome.error(), mutation, request, wait);
  }
  if (skips_queue()) co_return co_await try_directly(mutation, request, wait);
  co_return co_await send_by_queue(mutation, request, wait);
}

// The store must not stamp this mutation above the record: its client may have a 202 by then, and have written again.
Task<Writer::Attempt> Writer::try_directly(const Mutation& mutation, const WriteRequest& request, DecisionWait wait) {
  Result<Outcome> direct =
      co_await store_.submit(mutation, Deadline::after(time_.now(), options_.store_slow_after), DeadlineKind::firm);
  const MonotonicTime next_try = time_.now() + options_.store_tried_every;
  store_tried_at_.store(direct ? 0 : next_try.time_since_epoch().count(), std::memory_order_relaxed);
  if (is_locked(direct)) co_return co_await send_by_queue(mutation, request, wait);
  if (direct) co_return Attempt{.outcome = std::move(direct)};
  co_return co_await queue_after(direct.error(), mutation, request, wait);
}

// After the store has failed with `error`. If it has applied the write after all, the queued copy is 'already applied'.
Task<Writer::Attempt> Writer::queue_after(const Error& error, const Mutation& mutation, const WriteRequest& request,
                                          DecisionWait wait) {
  wait.no_alternative = true;
  Attempt attempt = co_await send_by_queue(mutation, request, wait);
  if (error.retryable()) co_return attempt;
  attempt.may_be_queued = true;
  if (!attempt.outcome) attempt.outcome = fail(ErrorCode::outcome_unknown, attempt.outcome.error().message);
  co_return attempt;
}

bool Writer::skips_queue() {
  if (!options_.queue_when_slow) return false;
  const MonotonicTime now = time_.now();
  MonotonicClock::rep next = store_tried_at_.load(std::memory_order_relaxed);
  if (next == 0) return true;
  const MonotonicTime after = now + options_.store_tried_every;
  return next <= now.time_since_epoch().count() &&
         store_tried_at_.compare_exchange_strong(next, after.time_since_epoch().count(), std::memory_order_relaxed);
}

// By the queue or, while no worker decides it, by the store. Through a failover they are tried in turn, until the client
// has waited long enough.
Task<Writer::Attempt> Writer::send_by_queue(const Mutation& mutation, const WriteRequest& request, DecisionWait wait) {
  using Status = QueuedWrite::Status;
  const MonotonicTime give_up = time_.now() + (request.wait ? *request.wait : options_.failover_wait);
  std::optional<MonotonicTime> store_end;  // The store has its time, even if the queue has taken long.
  bool maybe_queued = false;
  bool is_queued = false;
  std::optional<Error> error;
  for (bool tries_again = true;; wait.no_alternative = true) {
    if (!is_queued && (wait.may_stay_queued || (tries_again && !store_is_away()))) {
      const QueuedWrite queued = co_await queue_->submit(mutation, wait);
      if (queued.status == Status::decided && queued.outcome.verdict != Verdict::locked) {
        co_return Attempt{.may_be_queued = true, .outcome = queued.outcome};
      }
      maybe_queued = maybe_queued || queued.status != Status::not_queued;
      is_queued = queued.status != Status::not_queued && queued.status != Status::maybe;
    }
    const bool is_acceptable = is_queued && wait.may_stay_queued;
    if (is_acceptable && (!tries_again || time_.now() >= wait.until)) co_return Attempt{.accepted = true};
    if (!tries_again) break;
    const MonotonicTime try_end = direct_deadline(request).time();
    if (!store_end) store_end = std::max(try_end, give_up);
    const Deadline until = Deadline::at(is_acceptable ? wait.until : std::min(try_end, *store_end));
    Result<Outcome> direct = co_await store_.submit(mutation, until, DeadlineKind::firm);
    if (is_locked(direct)) direct = fail(key_locked());
    const bool has_other_copy = maybe_queued || (error && !error->retryable());
    if (direct) co_return Attempt{.may_be_queued = has_other_copy, .outcome = std::move(direct)};
    if (!error || error->retryable()) error = direct.error();
    const MonotonicTime next = time_.now() + pause_before_retry(mutation);
    tries_again = may_be_failover(direct.error()) && next < (is_acceptable ? wait.until : give_up) && !queue_->stops();
    if (tries_again && (wait.no_alternative || is_queued)) co_await sleep_until(next);
  }
  if (!maybe_queued) co_return Attempt{.outcome = fail(std::move(*error))};
  const std::string why = "the store did not apply the write in time, and the queue may deliver it later: ";
  co_return Attempt{.may_be_queued = true, .outcome = fail(ErrorCode::outcome_unknown, why + error->message)};
}

Deadline Writer::direct_deadline(const WriteRequest& request) const {
  std::chrono::milliseconds timeout = options_.store_timeout;
  if (request.wait) timeout = std::max<std::chrono::milliseconds>(timeout, *request.wait);
  return Deadline::after(time_.now(), timeout);
}

// If the version is far ahead of the clock, writes of this key go directly for a while, so that they do not lose a
// round trip, too. Direct writes fail if the store is down, so the key returns to the queue once the version is past.
void Writer::observe(const Key& key, const Version& current) {
  if (clock_.observe(current)) return;
  const std::uint64_t hash = key_hash(key.text());
  const auto passed_after = clock_.lead_of(current.tick()) + std::chrono::seconds(1);  // An entry has whole seconds.
  const MonotonicTime until = time_.now() + std::min(passed_after, options_.ahead_for);
  ahead_[hash % ahead_.size()].store(ahead_entry(hash, until), std::memory_order_relaxed);
}

bool Writer::is_ahead(const Key& key) const {
  const std::uint64_t hash = key_hash(key.text());
  const std::uint64_t entry = ahead_[hash % ahead_.size()].load(std::memory_order_relaxed);
  const std::uint64_t now = ahead_entry(hash, time_.now());
  return entry >> 32 == now >> 32 && entry > now;
}

}  // namespace armazem
