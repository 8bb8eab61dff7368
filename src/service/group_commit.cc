#include "service/group_commit.h"

#include <utility>

namespace armazem {

GroupCommit::GroupCommit(Applier& applier, Executor& executor, const TimeSource& time, GroupCommitOptions options)
    : applier_(applier), time_(time), options_(options) {
  loop_.start(executor, run());
}

GathererOptions GroupCommit::waiting_calls() {
  return {.calls_max = options_.pending_mutations_max,
          .bytes_max = options_.pending_bytes_max,
          .full = {ErrorCode::overloaded, "too many writes are waiting for the store"},
          .too_late = {ErrorCode::deadline_exceeded, "the write waited too long for its turn"},
          .no_answer = {ErrorCode::outcome_unknown, "the store did not answer in time; the write may still happen"},
          .refused = &refused_};
}

Task<Result<Ending>> GroupCommit::submit(std::shared_ptr<Transaction> transaction, Deadline deadline) {
  const std::size_t bytes = transaction->size_bytes();
  return transactions_.submit(std::move(transaction), bytes, deadline);
}

Task<Result<Outcome>> GroupCommit::submit(Mutation mutation, Deadline deadline) {
  const std::size_t bytes = mutation.size_bytes();
  return writes_.submit(std::move(mutation), bytes, deadline);
}

Task<void> GroupCommit::run() {
  Gatherer<Mutation, Outcome>::Batch writes(writes_);
  Gatherer<std::shared_ptr<Transaction>, Ending>::Batch transactions(transactions_);
  while (true) {
    const bool closing = closing_;  // asked first: nothing is submitted after it was set
    const MonotonicTime now = time_.now();
    const bool has_writes = writes.take(options_.batch_mutations_max, options_.batch_bytes_max, now);
    const bool has_transactions = transactions.take(options_.batch_mutations_max, options_.batch_bytes_max, now);
    if (!has_writes && !has_transactions) {
      if (closing) break;
      co_await work_.wait();
      continue;
    }
    batches_.add();
    mutations_.add(writes.items.size());
    const Deadline deadline = Deadline::after(now, options_.store_timeout);
    // No purge horizon: stamps are made just before they come here, so none is older than the retention. Only a restore
    // brings older ones, on purpose.
    constexpr ApplyGuard guard{.retention_ms = ApplyGuard::for_ever};
    Batch batch{std::move(writes.items), std::move(transactions.items), options_.transaction_bytes_max};
    const Result<BatchResult> decided = co_await applier_.write(std::move(batch), guard, deadline);
    writes.answer(
        [&](std::size_t i) { return decided ? Result<Outcome>(decided->outcomes[i]) : fail(decided.error()); });
    transactions.answer(
        [&](std::size_t i) { return decided ? Result<Ending>(decided->endings[i]) : fail(decided.error()); });
  }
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
