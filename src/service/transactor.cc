#include "service/transactor.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

using TransactionDone = Result<Transactor::Done>;

constexpr std::chrono::milliseconds locked_pause{100};

TransactionDone run_if_found(Transaction& transaction, Result<Snapshot>&& found) {
  if (!found) return fail(std::move(found.error()));
  if (found->too_large) return Transactor::Done::reads_too_much;
  run_on_snapshot(transaction, std::move(*found));
  return Transactor::Done::yes;
}

Task<TransactionDone> run_when_found(Transaction& transaction, Task<Result<Snapshot>> finding) {
  co_return run_if_found(transaction, co_await std::move(finding));
}

}  // namespace

Task<TransactionDone> Transactor::write(std::shared_ptr<Transaction> transaction, Deadline deadline) {
  while (true) {
    transaction->not_before = clock_.stamp(OpId()).tick();
    const Result<Ending> ending = co_await group_commit_.submit(transaction, deadline);
    if (!ending) co_return fail(ending.error());
    if (*ending == Ending::done) {
      // A repetition commits nothing, and its first attempt may still be waiting.
      const Tick newest = std::max(transaction->newest, transaction->not_before);
      while (const auto until = clock_.wait_to_answer(newest)) co_await sleep_until(*until);
    }
    switch (*ending) {
      case Ending::done: co_return Done::yes;
      case Ending::reads_too_much: co_return Done::reads_too_much;
      case Ending::postponed: continue;  // at the end of the line, so that lighter ones pass
      case Ending::refused:
        co_return fail(ErrorCode::internal, "the store can never take this write; nothing was changed");
      case Ending::damaged:
        co_return fail(ErrorCode::data_damaged, "a stored record fails its checks; nothing was changed");
      case Ending::locked: break;
    }
    const MonotonicTime next = time_.now() + locked_pause;
    if (deadline.expired(next)) {
      co_return fail(ErrorCode::unavailable, "another program keeps this key locked in the database");
    }
    co_await sleep_until(next);
  }
}

Task<TransactionDone> Transactor::read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  Task<Result<Snapshot>> finding = store_.get_many(transaction.keys, bytes_max, deadline);
  if (finding.ready()) return Task<TransactionDone>(run_if_found(transaction, finding.take_ready()));
  return run_when_found(transaction, std::move(finding));
}

}  // namespace armazem
