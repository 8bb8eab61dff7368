// Writing a batch: one transaction, in two round trips (docs/internals/sql.md).
//
// Rows that exist are locked from the read to the commit, so nothing can change between deciding and writing. If a row
// that did not exist is inserted meanwhile, the plain INSERT hits the primary key and everything is rolled back.
//
// A row that another program keeps locked must not hold up the others. After `lock_timeout`, the batch is written
// without the rows that are still locked.
//
// Transactions may open further keys and pages. Then the batch runs in passes, and each fetches all that the last one
// missed (fetched_rows.h). If another batch holds such a key, this one begins again and locks it with the declared ones.
// So no lock is ever awaited out of order.
//
// After an unanswered COMMIT every failure of the call is outcome_unknown, and so is the verdict `indeterminate`: the
// history may have dropped our own lost attempt.
//
// Mutations are simply decided again then, because the history knows them. A transaction must not run twice. So a batch
// with transactions first writes its number into a row of its own. That row stays locked until the batch has ended, and
// tells the next attempt whether the answers of the last one hold.
#include <algorithm>
#include <limits>

#include "adapters/postgres/fetched_rows.h"
#include "adapters/postgres/flushed_rows.h"
#include "adapters/postgres/pool.h"
#include "adapters/postgres/postgres_feed.h"
#include "adapters/postgres/row_writes.h"
#include "adapters/postgres/slot_rows.h"

namespace armazem {
namespace {

// With pauses up to `retry_pause_max` this is some ten seconds of conflicts, for calls without a deadline.
constexpr int write_attempts_max = 100;
constexpr std::chrono::milliseconds retry_pause_min{1};
constexpr std::chrono::milliseconds retry_pause_max{200};
constexpr std::chrono::seconds unhealthy_after_disk_full{5};
// After this many passes, the transactions from the first miss on wait for the next batch, unless that is the first one.
constexpr int shared_passes_max = 8;
// The first one may go on for this long. A large one gets two thirds of the batch's time.
constexpr MonotonicClock::duration ordinary_passes_time = std::chrono::seconds(1);
// A script may choose its keys by TIME, and then wants others whenever the time moves. So only this many rounds of
// further locks move it.
constexpr int time_moves_max = 3;

// Part of a batch: some of its `step_order`.
using BatchPart = std::span<const std::uint32_t>;

// Returns `step_order`, in which the transactions that ask for it come before the others.
std::vector<std::uint32_t> order_of(const Batch& batch) {
  std::vector<std::uint32_t> order = step_order(batch);
  const std::size_t mutations = batch.mutations.size();
  const auto goes_first = [&](std::uint32_t item) { return batch.transactions[item - mutations]->goes_first; };
  std::ranges::stable_partition(std::span(order).subspan(mutations), goes_first);
  for (const auto& transaction : batch.transactions) transaction->goes_first = false;
  return order;
}

// CockroachDB keeps ten minutes of a row's versions in one range, which refuses writes near 1 GiB. A flat collection of
// 16 KiB reaches that at 110 commits a second. With these pages it has at most 4 KiB, which allows about 400.
constexpr std::size_t cockroach_page_bytes = limits::page_bytes_default / 4;

}  // namespace

// One call. Halves the batch to find an item that the database refuses or cannot read, or to need less of its memory.
class PostgresStore::BatchWriter {
 public:
  BatchWriter(PostgresStore& store, PgPool& pool, Batch batch, ApplyGuard guard, Deadline deadline)
      : store_(store), pool_(pool), batch_(std::move(batch)), guard_(guard), deadline_(deadline) {}

  Task<Result<BatchResult>> run() {
    struct Part {
      BatchPart items;
      bool skips_locked;
    };
    std::vector<Part> parts;  // still to be written, the next one last
    const std::size_t locked = store_.locked_keys_.bring_forward(order_, batch_);
    if (locked > 0) parts.push_back({BatchPart(order_).first(locked), true});
    if (locked < order_.size()) parts.push_back({BatchPart(order_).subspan(locked), false});
    while (!parts.empty()) {
      const BatchPart part = parts.back().items;
      skips_locked_ = parts.back().skips_locked;
      parts.pop_back();
      step_.reset();
      expected_.clear();
      // A large transaction would keep the guessed keys locked for long.
      guesses_ = part.back() >= batch_.mutations.size() && large_of(part) == nullptr;
      const NextStep next = co_await write(part);
      if (next == NextStep::give_up) co_return fail(std::move(error_));
      if (next != NextStep::halve) continue;
      store_.batches_halved_.add();
      const std::size_t half = part.size() / 2;
      parts.push_back({part.subspan(half), skips_locked_});
      parts.push_back({part.first(half), skips_locked_});
    }
    if (claim_) pool_.free_claims.push_back(std::move(*claim_));
    store_.outcomes_.add(result_);
    co_return std::move(result_);
  }

 private:
  enum class NextStep : std::uint8_t { done, repeat, halve, give_up };

  // Repeats the transaction of a part until it is decided.
  Task<NextStep> write(BatchPart part) {
    for (int attempts = 1;; ++attempts) {
      const NextStep next = co_await attempt(part);
      if (next != NextStep::repeat) co_return next;
      store_.transactions_[TransactionEnd::retried].add();
      if (attempts >= write_attempts_max && MonotonicClock::now() >= settles_until_) {
        co_return give_up({ErrorCode::overloaded, "the database rolled the transaction back " +
                                                      std::to_string(attempts) + " times: " + error_.message});
      }
      if (pool_.closing) co_return give_up({ErrorCode::unavailable, "the store is closing"});
      // Random, so that writers that were in each other's way come back at different times.
      const MonotonicTime end =
          MonotonicClock::now() + backoff(retry_pause_min, retry_pause_max, attempts, pool_.random);
      if (deadline_.expired(end)) {
        co_return give_up(pool_.timed_out("the write was repeated until its deadline: " + error_.message));
      }
      co_await sleep_until(end);
    }
  }

  Task<NextStep> attempt(BatchPart part) {
    const Result<PgLease> lease = co_await pool_.borrow(deadline_, PgUse::commit);
    if (!lease) {
      error_ = lease.error();
      // Only a later attempt can tell what became of an unanswered COMMIT, and the connection may come back.
      const bool tries_again =
          (maybe_committed_ || some_committed_) && error_.code == ErrorCode::unavailable && !pool_.closing;
      co_return tries_again ? NextStep::repeat : give_up(lease.error());
    }
    const MonotonicTime begin = MonotonicClock::now();
    const NextStep next = co_await transact(**lease, part);
    store_.transaction_seconds_.add(MonotonicClock::now() - begin);
    co_return next;
  }

  Task<NextStep> transact(PgConnection& connection, BatchPart part) {
    if (connection.cockroach() && batch_.page_bytes == limits::page_bytes_default) {
      batch_.page_bytes = cockroach_page_bytes;
    }
    if (in_doubt_) {
      const std::optional<NextStep> next = co_await find_out(connection, part);
      if (next) co_return *next;
    } else {
      connection.begin();
      if (part.back() >= batch_.mutations.size()) claim(connection);
    }
    if (large_of(part) != nullptr) connection.allow_idling(deadline_);
    begin_step(part);
    const bool asks_values = ask_for_rows(connection, *step_);
    const std::size_t hint_results = ask_for_hinted_rows(connection, part);
    ask_for_flushes_and_time(connection);
    const PgReply read = co_await connection.finish(deadline_);
    if (read.failure) co_return after_failure(connection, *read.failure, part);

    // From the back, because what comes before the rows differs.
    auto result = read.results.rbegin();
    DeclaredRows declared;
    const std::uint64_t now_us = (result++)->integer(0, 0);
    const PgResult& flushes = *result++;
    flushes_ = RunningFlushes(flushes.rows() == 1 ? flushes.bytes(0, RecordColumn::value) : "", now_us / 1000);
    order_after_flushes(part);
    result += static_cast<std::ptrdiff_t>(hint_results);
    fetched_->take_ahead({result.base(), hint_results});
    declared.values = asks_values ? &*result++ : nullptr;
    declared.all_keys = skips_locked_ ? &result[1] : nullptr;
    declared.rows = &result[skips_locked_ ? 2 : 0];

    RowWrites writes;
    if (const std::optional<NextStep> next = co_await decide(connection, part, declared, now_us, writes))
      co_return *next;
    if (!writes.empty() || rests_on_earlier_writes(part)) co_return co_await write_and_commit(connection, writes, part);
    // Without a commit, no standby vouches for what was read.
    if (!pool_.primary_check.holds_lease(connection)) {
      const std::optional<PgFailure> doubt = co_await pool_.primary_check.before_read(connection, deadline_);
      if (doubt && connection.ready()) co_return give_up(doubt->error("reading"));
      if (doubt) co_return after_failure(connection, *doubt, part);
    }
    store_.transactions_[TransactionEnd::unchanged].add();
    co_return take_outcomes(part);
  }

  WriteStep& begin_step(BatchPart part) { return step_.emplace(batch_, part, nullptr, expected_); }

  // A transaction that sees the effect of a flush must not be doomed by it.
  void order_after_flushes(BatchPart part) {
    const Tick after = flushes_.newest().next();
    for (const std::uint32_t item : part) {
      if (item < batch_.mutations.size()) continue;
      Tick& not_before = batch_.transactions[item - batch_.mutations.size()]->not_before;
      not_before = std::max(not_before, after);
    }
  }

  // Runs passes until one is complete, and gathers its rows. Otherwise it returns how to go on.
  Task<std::optional<NextStep>> decide(PgConnection& connection, BatchPart part, DeclaredRows declared,
                                       std::uint64_t now_us, RowWrites& writes) {
    const bool has_large = large_of(part) != nullptr;
    FetchedRows& fetched = *fetched_;
    fetched.pass_us = now_us;
    time_moves_ = 0;
    std::size_t transactions_max = std::numeric_limits<std::size_t>::max();
    const MonotonicTime begun = MonotonicClock::now();
    const MonotonicTime passes_end = begun + (has_large ? (deadline_.time() - begun) / 3 * 2 : ordinary_passes_time);
    for (int passes = 1;; ++passes) {
      WriteStep& step = passes == 1 ? *step_ : begin_step(part);
      if (Result<void> loaded = declared.load_into(step); !loaded) co_return give_up(std::move(loaded.error()));
      if (passes == 1 && guesses_ && settle_hinted_pages()) {
        if (const std::optional<NextStep> next = co_await fetch(connection, part)) co_return next;
      }
      step.run_at_most(transactions_max);
      writes = RowWrites();
      bool is_complete = false;
      if (has_large) {
        is_complete = co_await run_at(store_.large_writes_, run_pass_later(step, writes));
      } else {
        is_complete = run_pass(step, writes);
      }
      if (is_complete) {
        const std::vector<std::size_t> doomed = doomed_writes(flushes_, batch_, step.slots());
        if (doomed.empty()) co_return std::nullopt;
        declared.withheld.insert(declared.withheld.end(), doomed.begin(), doomed.end());
        continue;
      }
      if (deadline_.expired(MonotonicClock::now())) co_return give_up(pool_.timed_out());
      if (passes >= shared_passes_max || fetched.is_full()) {
        // A first transaction that takes too long ends as `reads_too_much`, so that the mutations can still commit.
        const bool is_hopeless = fetched.is_overfull() || MonotonicClock::now() > passes_end;
        const bool misses_first = step.transactions_before_miss() == 0;
        transactions_max = misses_first && !is_hopeless ? 1 : step.transactions_before_miss();
        if (!misses_first) transaction_at(part, step.transactions_before_miss()).goes_first = true;
        if (!misses_first || is_hopeless) {
          fetched.forget_misses();
          continue;
        }
      }
      store_.void_passes_.add();
      if (const std::optional<NextStep> next = co_await fetch(connection, part)) co_return next;
    }
  }

  // Returns the number of its statements.
  std::size_t ask_for_hinted_rows(PgConnection& connection, BatchPart part) {
    const Transaction* const large = large_of(part);
    fetched_.emplace(FetchedRows::Use::write, large != nullptr ? large->large_bytes_max : batch_.bytes_max);
    if (!guesses_) return 0;
    RowHints::Rows rows = store_.row_hints_.guess(step_->slots());
    for (Key& key : rows.keys) fetched_->want(std::move(key));
    for (const PageName& page : rows.pages) fetched_->want(page);
    return fetched_->ask_ahead(connection);
  }

  // Only now are the heads known. Returns whether they call for further pages.
  bool settle_hinted_pages() {
    fetched_->keep_pages_of(step_->slots());
    const std::vector<PageName> newest = store_.row_hints_.newest_pages(step_->slots());
    for (const PageName& page : newest) fetched_->want(page);
    return !newest.empty();
  }

  // Returns nullopt if the next pass can begin.
  Task<std::optional<NextStep>> fetch(PgConnection& connection, BatchPart part) {
    const FetchedRows::Round round = co_await fetched_->fetch(connection, deadline_);
    if (round.failure) co_return after_failure(connection, *round.failure, part);
    if (round.met_lock && !skips_locked_) co_return begin_again_with_opened_keys();
    // The time should lie after every lock, because a later script may have read the row. It must lie after the lock on a
    // row that has been written or has expired since (renewals.h).
    if (round.met_change || (round.took_lock && time_moves_ < time_moves_max)) {
      fetched_->pass_us = round.now_us;
      ++time_moves_;
    }
    co_return std::nullopt;
  }

  [[nodiscard]] const Transaction* large_of(BatchPart part) const {
    for (const std::uint32_t item : part) {
      if (item < batch_.mutations.size()) continue;
      const Transaction& transaction = *batch_.transactions[item - batch_.mutations.size()];
      if (transaction.is_large) return &transaction;
    }
    return nullptr;
  }

  [[nodiscard]] Transaction& transaction_at(BatchPart part, std::size_t position) const {
    const std::size_t mutations = batch_.mutations.size();
    const auto of_mutations = std::ranges::count_if(part, [mutations](std::uint32_t item) { return item < mutations; });
    return *batch_.transactions[part[static_cast<std::size_t>(of_mutations) + position] - mutations];
  }

  bool run_pass(WriteStep& step, RowWrites& writes) {
    const std::uint64_t now_ms = fetched_->pass_ms();
    const bool is_complete = FlushedRows(flushes_, *fetched_, writes).decide(step, guard_.at(now_ms), result_);
    if (!is_complete) return false;
    gather_rows(step, now_ms, writes);
    if (step.has_transactions()) store_.row_hints_.learn(step.slots(), step.workspace());
    return true;
  }
  Task<bool> run_pass_later(WriteStep& step, RowWrites& writes) { co_return run_pass(step, writes); }

  NextStep begin_again_with_opened_keys() {
    step_.reset();
    fetched_->move_opened_keys_to(expected_);
    error_ = {ErrorCode::overloaded, "another batch holds a key that a transaction opened"};
    return NextStep::repeat;
  }

  void claim(PgConnection& connection) {
    if (!claim_ && !pool_.free_claims.empty()) {
      claim_ = std::move(pool_.free_claims.back());
      pool_.free_claims.pop_back();
    }
    if (!claim_) claim_ = {"writer " + random_name()};
    connection.send(sql::claim_batch, {claim_->row, pg_bigint(++claim_->number)});
  }

  // Whether the attempt whose answer was lost has committed. nullopt: it has not and never will, and a new transaction
  // with the same claim has begun.
  Task<std::optional<NextStep>> find_out(PgConnection& connection, BatchPart part) {
    connection.begin();
    connection.send(sql::claim_batch, {claim_->row, pg_bigint(claim_->number)});
    const PgReply claimed = co_await connection.finish(deadline_);
    if (claimed.failure) co_return after_failure(connection, *claimed.failure, part);
    if (claimed.results.back().changed() == 1) {
      in_doubt_ = false;
      maybe_committed_ = maybe_committed_before_;
      co_return std::nullopt;
    }
    RowWrites nothing;  // this commit waits for the standby that the lost one may have given up on
    co_return co_await write_and_commit(connection, nothing, part);
  }

  // Returns whether it has asked for values.
  bool ask_for_rows(PgConnection& connection, WriteStep& step) const {
    connection.allow_time_for(step.slots().size(), 0);
    PgArray keys;
    for (const Slot& slot : step.slots()) keys.add(slot.key->text());
    connection.send(skips_locked_ ? sql::lock_free_rows : sql::lock_rows, {keys.whole()});
    if (skips_locked_) {
      connection.send(sql::find_keys, {keys.whole()});
      connection.send(sql::wait_briefly_for_locks);
    }
    const std::vector<Slot*> wanted = slots_with_values(step);
    PgArray wanted_keys;
    PgArray with_values;
    for (const Slot* const slot : wanted) {
      wanted_keys.add(slot->key->text());
      with_values.add(true);
    }
    if (!wanted.empty()) {
      connection.send(sql::get_rows_within, {wanted_keys.whole(), with_values.whole(), pg_bigint(batch_.bytes_max)});
    }
    return !wanted.empty();
  }

  // The time must lie after all locks.
  static void ask_for_flushes_and_time(PgConnection& connection) {
    PgArray flushes;
    flushes.add(RunningFlushes::key().text());
    connection.send(sql::get_rows, {flushes.whole(), pg_bigint(limits::value_bytes_max)});
    connection.send(sql::read_clock_us);
  }

  // Such an outcome is as durable as those writes are, and their commits may have given up waiting for a standby. The
  // next commit waits for everything before it, even without a write: locking the rows left its mark in the server's
  // log.
  [[nodiscard]] bool rests_on_earlier_writes(BatchPart part) const {
    return std::ranges::any_of(part, [this](std::uint32_t item) {
      if (item >= batch_.mutations.size()) return true;
      const Outcome& outcome = result_.outcomes[item];
      return outcome.replayed || outcome.verdict == Verdict::superseded || outcome.verdict == Verdict::indeterminate;
    });
  }

  Task<NextStep> write_and_commit(PgConnection& connection, RowWrites& writes, BatchPart part) {
    const auto rows_sent = writes.send(connection);  // by each statement before the COMMIT
    connection.send(sql::commit);
    PgReply reply = co_await connection.finish(deadline_);

    const std::size_t commit_at = rows_sent.size();
    std::optional<PgFailure>& failure = reply.failure;
    // The server skips the COMMIT if a statement before it fails.
    // A conflict means a rollback. But a transaction must never run twice, so for it the claim is asked even then.
    const bool commit_failed =
        failure && failure->at >= commit_at && (failure->kind() != PgErrorKind::conflict || step_->has_transactions());
    bool maybe_committed = failure && (failure->lost || commit_failed);
    if (!failure && reply.results[commit_at].command() != "COMMIT") {  // but ROLLBACK
      failure.emplace().sqlstate = "40000";
      failure->message = "the transaction was rolled back";
    }
    for (std::size_t i = 0; i < commit_at && !failure; ++i) {
      if (!rows_sent[i] || reply.results[i].changed() == rows_sent[i]) continue;
      failure.emplace().message = "the database wrote fewer rows than were sent";
      maybe_committed = true;
      if (!step_->has_transactions()) break;
      maybe_committed_ = true;  // and its claim would say that all is well
      co_return give_up({ErrorCode::outcome_unknown, failure->message});
    }
    if (maybe_committed && step_->has_transactions() && !std::exchange(in_doubt_, true)) {
      maybe_committed_before_ = maybe_committed_;
      allow_settling();
    }
    maybe_committed_ = maybe_committed_ || maybe_committed;
    if (maybe_committed) store_.commits_ambiguous_.add();
    // Somebody has inserted one of these keys and not committed.
    const bool at_insert = failure && writes.inserts_at(failure->at);
    if (at_insert && skips_locked_ && !maybe_committed_ && failure->kind() == PgErrorKind::locked) {
      (void)pool_.note_failure(connection, *failure);
      if (part.size() > 1) co_return NextStep::halve;
      for (const Slot& slot : step_->slots()) store_.locked_keys_.note(*slot.key, true);
      co_return end_alone(part.front(), Verdict::locked, Ending::locked);
    }
    if (failure) co_return after_failure(connection, *failure, part);
    store_.feed_->after_commit(writes, !connection.cockroach());
    store_.transactions_[TransactionEnd::committed].add();
    store_.rows_[RowChange::updated].add(writes.updated());
    store_.rows_[RowChange::inserted].add(writes.inserted());
    co_return take_outcomes(part);
  }

  NextStep take_outcomes(BatchPart part) {
    const bool first_hand = std::exchange(in_doubt_, false);  // they are those of the attempt that committed
    for (const std::uint32_t item : part) {
      if (item >= batch_.mutations.size() || first_hand || !maybe_committed_) break;
      const Verdict verdict = result_.outcomes[item].verdict;
      if (verdict == Verdict::indeterminate || verdict == Verdict::locked) {
        return give_up({ErrorCode::outcome_unknown, "an answer was lost; whether this write was applied is unknown"});
      }
    }
    if (skips_locked_) {
      for (const Slot& slot : step_->slots()) store_.locked_keys_.note(*slot.key, slot.state == Slot::State::locked);
    }
    step_->name_used_keys(result_);
    if (batch_.names_used_keys && fetched_) result_.used_keys.append_range(std::exchange(fetched_->passed_keys, {}));
    some_committed_ = true;
    if (!batch_.transactions.empty()) allow_settling();
    return NextStep::done;
  }

  // For an item that the database does not take.
  NextStep end_alone(std::uint32_t item, Verdict verdict, Ending ending) {
    if (item < batch_.mutations.size()) {
      result_.outcomes[item] = {verdict, {}, {}, {}, false};
    } else {
      result_.endings[item - batch_.mutations.size()] = ending;
    }
    return NextStep::done;
  }

  // Only this node's copy of the page is damaged. So a write that may have its 202 waits in the queue for another
  // primary, as if its key were locked. The mutations of one key end together, because they are tried again and again.
  NextStep after_damage(BatchPart part) {
    if (maybe_committed_) return give_up(std::move(error_));
    const auto& mutations = batch_.mutations;
    const auto is_of_first_key = [&](std::uint32_t item) {
      return item < mutations.size() && mutations[item].key == mutations[part.front()].key;
    };
    if (part.size() > 1 && !std::ranges::all_of(part, is_of_first_key)) return NextStep::halve;
    for (const std::uint32_t item : part) {
      const bool may_be_queued = item < mutations.size() && !mutations[item].may_restamp && !mutations[item].restores;
      end_alone(item, may_be_queued ? Verdict::locked : Verdict::damaged, Ending::damaged);
    }
    return NextStep::done;
  }

  NextStep after_failure(const PgConnection& connection, const PgFailure& failure, BatchPart part) {
    const PgErrorKind kind = pool_.note_failure(connection, failure);
    error_ = failure.error("writing");
    if (deadline_.expired(MonotonicClock::now())) return give_up(pool_.timed_out());
    if (in_doubt_) return NextStep::repeat;
    if (failure.lost) claim_.reset();  // the server may keep its row locked for some seconds
    const bool smaller_may_pass =
        kind == PgErrorKind::no_memory || kind == PgErrorKind::too_large || kind == PgErrorKind::bad_data;
    if (smaller_may_pass && part.size() > 1) return NextStep::halve;
    // An unanswered COMMIT of our own may hold the lock. Only the row can tell what became of it.
    if (kind == PgErrorKind::locked && (maybe_committed_ || !std::exchange(skips_locked_, true)))
      return NextStep::repeat;
    // The cause may be a row that no command needs.
    if (std::exchange(guesses_, false)) return NextStep::repeat;
    switch (kind) {
      case PgErrorKind::conflict:
      case PgErrorKind::ambiguous:
      case PgErrorKind::connection:
      case PgErrorKind::other_host:
      case PgErrorKind::timeout:
      case PgErrorKind::no_memory: return NextStep::repeat;
      case PgErrorKind::bad_data: return end_alone(part.front(), Verdict::refused, Ending::refused);
      case PgErrorKind::damaged: return after_damage(part);
      case PgErrorKind::disk_full:
        store_.disk_full_until_ = MonotonicClock::now() + unhealthy_after_disk_full;
        [[fallthrough]];
      default: return give_up(std::move(error_));
    }
  }

  // From now on a failure is an unknown outcome, and the caller must not repeat a transaction.
  void allow_settling() {
    settles_until_ = begun_ + store_.options_.settle_time;
    deadline_ = Deadline::at(std::max(deadline_.time(), settles_until_));
  }

  NextStep give_up(Error error) {
    error_ = std::move(error);
    if (maybe_committed_ || some_committed_) error_.code = ErrorCode::outcome_unknown;
    return NextStep::give_up;
  }

  PostgresStore& store_;
  PgPool& pool_;
  Batch batch_;
  const ApplyGuard guard_;
  Deadline deadline_;
  const MonotonicTime begun_ = MonotonicClock::now();
  MonotonicTime settles_until_ = begun_;
  std::vector<std::uint32_t> order_ = order_of(batch_);
  BatchResult result_{batch_};
  std::vector<Key> expected_;  // Earlier attempts at this part have opened these keys.
  RunningFlushes flushes_;
  std::optional<FetchedRows> fetched_;
  int time_moves_ = 0;  // The time of `fetched_` has moved this often.
  std::optional<WriteStep> step_;  // of the last attempt that read rows
  std::optional<PgPool::Claim> claim_;
  bool in_doubt_ = false;  // transactions of this part may have committed; `step_` and `result_` have their answers
  bool maybe_committed_before_ = false;  // that doubt
  bool guesses_ = false;  // The next attempt fetches the rows that its transactions will probably open.
  bool skips_locked_ = false;  // rows, in the part that is being written
  bool maybe_committed_ = false;  // a COMMIT was not answered
  bool some_committed_ = false;  // a part of the batch is durable
  Error error_;  // of the last attempt
};

Task<Result<BatchResult>> PostgresStore::write_batch(PgPool& pool, Batch batch, ApplyGuard guard, Deadline deadline) {
  if (auto checked = check_batch(batch.mutations); !checked) co_return fail(std::move(checked.error()));
  BatchWriter writer(*this, pool, std::move(batch), guard, deadline);
  co_return co_await writer.run();
}

}  // namespace armazem
