#include "service/group_commit.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace armazem {
namespace {

// Writing is not measured apart from the wait for the disk, so it is estimated. A fast disk takes a gigabyte a second.
constexpr double byte_write_time_ns = 1;
// These are fractions of `batch_bytes_max`.
constexpr std::size_t full_batch_divisor = 2;
constexpr std::size_t small_item_divisor = 32;

}  // namespace

GroupCommit::GroupCommit(Applier& applier, Executor& executor, const TimeSource& time, GroupCommitOptions options)
    : applier_(applier), executor_(executor), time_(time), options_(options) {
  loop_.start(executor, run());
}

GroupCommit::~GroupCommit() { close(); }

GathererOptions GroupCommit::waiting_calls() {
  return {.calls_max = options_.pending_mutations_max,
          .bytes_max = options_.pending_bytes_max,
          .full = {ErrorCode::overloaded, "too many writes are waiting for the store"},
          .too_late = {ErrorCode::deadline_exceeded, "the write waited too long for its turn"},
          .no_answer = {ErrorCode::outcome_unknown, "the store did not answer in time; the write may still happen"},
          .refused = &refused_};
}

Task<Result<Ending>> GroupCommit::submit(std::shared_ptr<Transaction> transaction, Deadline deadline,
                                         std::optional<MonotonicTime> first_tried) {
  const std::size_t bytes = std::max(transaction->size_bytes(), transaction->is_large ? options_.batch_bytes_max : 0);
  const ClientTag client = transaction->client;
  return transactions_.submit(std::move(transaction), bytes, deadline, client, DeadlineKind::soft, first_tried);
}

Task<Result<Outcome>> GroupCommit::submit(Mutation mutation, Deadline deadline, DeadlineKind deadline_kind) {
  const std::size_t bytes = mutation.size_bytes();
  const ClientTag client = mutation.client;
  return writes_.submit(std::move(mutation), bytes, deadline, client, deadline_kind);
}

Task<std::vector<Result<Outcome>>> GroupCommit::submit_all(std::vector<Mutation> mutations, Deadline deadline) {
  return writes_.submit_all(std::move(mutations), deadline);
}

void GroupCommit::expire(MonotonicTime now) {
  {
    const MutexLock lock(pause_mutex_);
    count_pause(now);
  }
  writes_.expire(now);
  transactions_.expire(now);
}

void GroupCommit::count_pause(MonotonicTime now) {
  const MonotonicTime end = std::min(now, pause_end_);
  if (end <= pause_counted_to_) return;
  const MonotonicClock::duration passed = end - std::exchange(pause_counted_to_, end);
  paused_time_ = paused_time_.load() + passed;
  writes_.delay_deadlines(passed);
  transactions_.delay_deadlines(passed);
}

void GroupCommit::pause_until(MonotonicTime end) {
  const MonotonicTime now = time_.now();
  const MutexLock lock(pause_mutex_);
  count_pause(now);
  pause_counted_to_ = now;
  pause_end_ = end;
}

Task<void> GroupCommit::run() {
  const PassingRule nothing_ahead(options_.batch_bytes_max / small_item_divisor);
  Calls calls(*this);
  while (true) {
    const bool closing = closing_;  // asked first: nothing is submitted after it was set
    const bool is_held_up = waits_for_sync(closing);
    if (is_held_up || !take_in_order(calls)) {
      if (closing && !is_held_up) break;
      co_await work_.wait();
      continue;
    }
    const bool is_full = calls.bytes() >= options_.batch_bytes_max / full_batch_divisor;
    const bool has_huge_item = exceeds_a_batch(calls.writes.sizes) || exceeds_a_batch(calls.transactions.sizes);
    if (has_huge_item && options_.store_takes_two_batches) {
      co_await commit_beside_small_ones(calls, nothing_ahead);
    } else {
      co_await commit(calls);
    }
    if (is_full && take_passing(calls, nothing_ahead)) co_await commit(calls);
  }
}

std::size_t GroupCommit::Calls::bytes() const noexcept {
  return std::reduce(writes.sizes.begin(), writes.sizes.end()) +
         std::reduce(transactions.sizes.begin(), transactions.sizes.end());
}

// A pop that a push has woken counts as no caller, because its client will not write again before the next push.
BatchOutline GroupCommit::Calls::outline() const noexcept {
  BatchOutline all{.callers = writes.items.size(), .keys = writes.items.size()};
  for (const auto& transaction : transactions.items) {
    if (!transaction->goes_last) ++all.callers;
    all.keys += transaction->keys.size();
    all.has_pipeline = all.has_pipeline || transaction->is_pipelined;
    all.has_sent_ahead = all.has_sent_ahead || transaction->is_sent_ahead;
    all.has_pop = all.has_pop || transaction->may_pop;
  }
  return all;
}

void GroupCommit::Calls::answer(const Result<BatchResult>& decided) {
  writes.answer([&](std::size_t i) { return decided ? decided->outcome_of(i) : fail(decided.error()); });
  transactions.answer([&](std::size_t i) { return decided ? decided->ending_of(i) : fail(decided.error()); });
}

bool GroupCommit::exceeds_a_batch(const std::vector<std::size_t>& sizes) const noexcept {
  return !sizes.empty() && sizes.front() > options_.batch_bytes_max;
}

bool GroupCommit::take_in_order(Calls& calls) {
  const MonotonicTime now = time_.now();
  const std::size_t count = options_.batch_mutations_max;
  const bool has_writes = calls.writes.take(count, options_.batch_bytes_max, now, work_time_);
  return calls.transactions.take(count, options_.batch_bytes_max, now, work_time_) || has_writes;
}

bool GroupCommit::take_passing(Calls& calls, PassingRule rule) {
  const MonotonicTime now = time_.now();
  const std::size_t count = options_.batch_mutations_max;
  const auto may_pass = [&rule](const auto& item) { return rule.may_pass(item); };
  const bool has_writes = calls.writes.take(count, options_.batch_bytes_max, now, work_time_, may_pass);
  return calls.transactions.take(count, options_.batch_bytes_max, now, work_time_, may_pass) || has_writes;
}

Task<void> GroupCommit::commit(Calls& calls) {
  Writes::Batch& writes = calls.writes;
  Transactions::Batch& transactions = calls.transactions;
  const MonotonicTime now = time_.now();
  batches_.add();
  mutations_.add(writes.items.size());
  const bool is_large = std::ranges::any_of(transactions.items, &Transaction::is_large) ||
                        exceeds_a_batch(transactions.sizes) || exceeds_a_batch(writes.sizes);
  const MonotonicTime pause_end = is_large ? now + options_.large_extra_time : now;
  if (is_large) pause_until(pause_end);
  const Deadline deadline = Deadline::after(pause_end, options_.store_timeout);
  // No purge horizon: stamps are made just before they come here, so none is older than the retention. Only a restore
  // brings older ones, on purpose.
  constexpr ApplyGuard guard{.retention_ms = ApplyGuard::for_ever};
  const BatchOutline outline = calls.outline();
  Batch batch{std::move(writes.items), std::move(transactions.items), options_.transaction_bytes_max};
  batch.time = &time_;
  batch.time_max = work_time_;
  batch.page_bytes = options_.page_bytes;
  batch.takes_ticket = pipeline_rule_.defers(outline, sync_time_) && !is_large;
  if (batch.takes_ticket) transactions.items = batch.transactions;
  Result<BatchResult> decided = co_await applier_.write(std::move(batch), guard, deadline);
  if (is_large) pause_until(now);
  if (decided) {
    sync_time_ = decided->sync_time;
    const auto waited = std::max(time_.now() - now - charge(calls, *decided), sync_time_);
    work_time_ = std::clamp<std::chrono::nanoseconds>(waited, options_.work_time_min, options_.work_time_max);
  }
  if (decided && decided->ticket) {
    answer_after_sync(calls, std::move(*decided));
  } else {
    const std::size_t callers = outline.callers + waiting();
    transactions.items.clear();
    calls.answer(decided);
    const bool has_synced = decided && time_.now() - now >= sync_time_ / 2;
    if (has_synced && options_.pipeline != CommitPipeline::off) wait_for_callers(callers);
  }
  co_await yield_now();
}

// The thread that ends the ticket answers, because our executor may be busy with a long script by then.
void GroupCommit::answer_after_sync(Calls& calls, BatchResult decided) {
  const CommitTicket ticket = decided.ticket;
  calls.transactions.answer_some([&](std::size_t i) -> std::optional<Ending> {
    const std::shared_ptr<Transaction> transaction = std::move(calls.transactions.items[i]);
    if (decided.endings[i] == Ending::postponed) return Ending::postponed;
    if (decided.endings[i] != Ending::done || !transaction->takes_ticket()) return std::nullopt;
    transaction->ticket = ticket;
    return Ending::done;
  });
  calls.transactions.items.clear();
  MutexLock lock(unsynced_mutex_);
  unsynced_bytes_ += calls.bytes();
  const auto batch = unsynced_.emplace(unsynced_.end(), *this, std::move(decided));
  batch->calls.writes.swap(calls.writes);
  batch->calls.transactions.swap(calls.transactions);
  lock.unlock();
  ticket->on_end([this, batch, &commit = *ticket] {
    if (!commit.result()) batch->decided = fail(commit.result().error());
    batch->calls.answer(batch->decided);
    const MutexLock again(unsynced_mutex_);
    unsynced_bytes_ -= batch->calls.bytes();
    unsynced_.erase(batch);
    if (std::exchange(waits_for_sync_, false)) work_.signal();
  });
}

bool GroupCommit::waits_for_sync(bool closing) {
  const MutexLock lock(unsynced_mutex_);
  waits_for_sync_ = !unsynced_.empty() && (closing || unsynced_bytes_ > options_.batch_bytes_max ||
                                           time_.now() > unsynced_.front().stalls_at);
  return waits_for_sync_;
}

// Only a store whose executor may block reports the time of its syncs.
void GroupCommit::wait_for_callers(std::size_t count) {
  const std::chrono::nanoseconds time = return_rule_.wait_for(count, sync_time_);
  if (time.count() == 0) return;
  const MonotonicTime end = MonotonicClock::now() + time;
  const MutexLock lock(return_mutex_);
  awaited_callers_ = count;
  while (waiting() < count && MonotonicClock::now() < end) callers_returned_.wait_until(return_mutex_, end);
  awaited_callers_ = 0;
  return_rule_.note(waiting() >= count);
}

void GroupCommit::on_submission() {
  if (const std::size_t awaited = awaited_callers_; awaited > 0 && waiting() >= awaited) {
    const MutexLock lock(return_mutex_);
    callers_returned_.notify_one();
  }
  work_.signal();
}

Task<void> GroupCommit::commit_beside_small_ones(Calls& large, PassingRule rule) {
  Calls small(*this);
  // The calls of one line may only have come along. They go first, unless they share a key with the huge item.
  const auto may_pass = [&rule](const auto& item) { return rule.may_pass(item); };
  if (exceeds_a_batch(large.writes.sizes)) {
    rule.note_ahead(large.writes.items.front());
    if (std::ranges::all_of(large.transactions.items, may_pass)) small.transactions.swap(large.transactions);
  } else {
    rule.note_ahead(*large.transactions.items.front());
    if (std::ranges::all_of(large.writes.items, may_pass)) small.writes.swap(large.writes);
  }
  if (!small.writes.items.empty() || !small.transactions.items.empty()) co_await commit(small);

  for (const Mutation& mutation : large.writes.items) rule.note_ahead(mutation);
  for (const auto& transaction : large.transactions.items) rule.note_ahead(*transaction);
  is_writing_large_ = true;
  loop_.start(executor_, commit_and_signal(large));
  while (is_writing_large_) {
    if (take_passing(small, rule)) {
      co_await commit(small);
    } else {
      co_await work_.wait();
    }
  }
}

Task<void> GroupCommit::commit_and_signal(Calls& large) {
  co_await commit(large);
  is_writing_large_ = false;
  work_.signal();
}

// The items share the time of loading by their sizes.
std::chrono::nanoseconds GroupCommit::charge(Calls& calls, const BatchResult& result) {
  Writes::Batch& writes = calls.writes;
  Transactions::Batch& transactions = calls.transactions;
  const std::size_t bytes = calls.bytes();
  const double byte_time_ns =
      byte_write_time_ns + static_cast<double>(result.load_time.count()) / static_cast<double>(bytes + 1);
  const auto time_of = [byte_time_ns](std::size_t size) {
    return std::chrono::nanoseconds(static_cast<std::int64_t>(byte_time_ns * static_cast<double>(size)));
  };
  writes.charge([&](std::size_t i) { return std::optional(time_of(writes.sizes[i])); });
  transactions.charge([&](std::size_t i) {
    const bool has_run = result.endings[i] != Ending::postponed;
    return has_run ? std::optional(time_of(transactions.sizes[i]) + result.run_times[i]) : std::nullopt;
  });
  return std::reduce(result.run_times.begin(), result.run_times.end(), time_of(bytes));
}

void GroupCommit::close() {
  const Error why{ErrorCode::unavailable, "the server is shutting down"};
  writes_.close(why);
  transactions_.close(why);
  closing_ = true;
  work_.signal();
  loop_.wait();
}

}  // namespace armazem
