#include "service/group_commit.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace armazem {
namespace {

// Writing is not measured apart from the wait for the disk, so it is estimated. A fast disk takes a gigabyte a second.
constexpr double byte_write_time_ns = 1;

}  // namespace

GroupCommit::GroupCommit(Applier& applier, Executor& executor, const TimeSource& time, GroupCommitOptions options)
    : applier_(applier), time_(time), options_(options) {
  for (Lane& lane : lanes_) loop_.start(executor, run(lane));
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
  const std::size_t own_bytes = transaction->size_bytes();
  const std::size_t bytes = std::max(own_bytes, transaction->is_large ? options_.batch_bytes_max : 0);
  const ClientTag client = transaction->client;
  Transactions& line = lane_for(own_bytes).transactions;
  return line.submit(std::move(transaction), bytes, deadline, client, DeadlineKind::soft, first_tried);
}

Task<Result<Outcome>> GroupCommit::submit(Mutation mutation, Deadline deadline, DeadlineKind deadline_kind) {
  const std::size_t bytes = mutation.size_bytes();
  const ClientTag client = mutation.client;
  return lane_for(bytes).writes.submit(std::move(mutation), bytes, deadline, client, deadline_kind);
}

Task<std::vector<Result<Outcome>>> GroupCommit::submit_all(std::vector<Mutation> mutations, Deadline deadline) {
  return lanes_[0].writes.submit_all(std::move(mutations), deadline);
}

void GroupCommit::expire(MonotonicTime now) {
  {
    const MutexLock lock(pause_mutex_);
    count_pause(now);
  }
  for (Lane& lane : lanes_) {
    lane.writes.expire(now);
    lane.transactions.expire(now);
  }
}

void GroupCommit::count_pause(MonotonicTime now) {
  const MonotonicTime end = std::min(now, std::max(lanes_[0].pause_end, lanes_[1].pause_end));
  if (end <= pause_counted_to_) return;
  const MonotonicClock::duration passed = end - std::exchange(pause_counted_to_, end);
  for (Lane& lane : lanes_) {
    lane.writes.delay_deadlines(passed);
    lane.transactions.delay_deadlines(passed);
  }
}

void GroupCommit::pause_until(Lane& lane, MonotonicTime end) {
  const MonotonicTime now = time_.now();
  const MutexLock lock(pause_mutex_);
  count_pause(now);
  pause_counted_to_ = now;
  lane.pause_end = end;
}

Task<void> GroupCommit::run(Lane& lane) {
  Writes::Batch writes(lane.writes);
  Transactions::Batch transactions(lane.transactions);
  std::chrono::nanoseconds work_time = options_.work_time_min;
  while (true) {
    const bool closing = closing_;  // asked first: nothing is submitted after it was set
    MonotonicTime now = time_.now();
    const bool has_writes = writes.take(options_.batch_mutations_max, options_.batch_bytes_max, now, work_time);
    const bool has_transactions =
        transactions.take(options_.batch_mutations_max, options_.batch_bytes_max, now, work_time);
    if (!has_writes && !has_transactions) {
      if (closing) break;
      co_await lane.work.wait();
      continue;
    }
    now = time_.now();  // If this thread has stalled, its calls are newer than the first reading.
    batches_.add();
    mutations_.add(writes.items.size());
    const bool is_large = std::ranges::any_of(transactions.items, &Transaction::is_large) ||
                          (has_transactions && transactions.sizes.front() > options_.batch_bytes_max) ||
                          (has_writes && writes.sizes.front() > options_.batch_bytes_max);
    const MonotonicTime pause_end = is_large ? now + options_.large_extra_time : now;
    if (is_large) pause_until(lane, pause_end);
    const Deadline deadline = Deadline::after(pause_end, options_.store_timeout);
    // No purge horizon: stamps are made just before they come here, so none is older than the retention. Only a restore
    // brings older ones, on purpose.
    constexpr ApplyGuard guard{.retention_ms = ApplyGuard::for_ever};
    Batch batch{std::move(writes.items), std::move(transactions.items), options_.transaction_bytes_max};
    batch.time = &time_;
    batch.time_max = work_time;
    batch.page_bytes = options_.page_bytes;
    const Result<BatchResult> decided = co_await applier_.write(std::move(batch), guard, deadline);
    if (is_large) pause_until(lane, now);
    if (decided) {
      const std::chrono::nanoseconds waited = time_.now() - now - charge(writes, transactions, *decided);
      work_time = std::clamp<std::chrono::nanoseconds>(waited, options_.work_time_min, options_.work_time_max);
    }
    writes.answer([&](std::size_t i) { return decided ? decided->outcome_of(i) : fail(decided.error()); });
    transactions.answer([&](std::size_t i) { return decided ? decided->ending_of(i) : fail(decided.error()); });
    co_await yield_now();
  }
}

// The items share the time of loading by their sizes.
std::chrono::nanoseconds GroupCommit::charge(Writes::Batch& writes, Transactions::Batch& transactions,
                                             const BatchResult& result) {
  const std::size_t bytes = std::reduce(writes.sizes.begin(), writes.sizes.end()) +
                            std::reduce(transactions.sizes.begin(), transactions.sizes.end());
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
  for (Lane& lane : lanes_) {
    lane.writes.close(why);
    lane.transactions.close(why);
  }
  closing_ = true;
  for (Lane& lane : lanes_) lane.work.signal();
  loop_.wait();
}

}  // namespace armazem
