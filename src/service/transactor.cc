#include "service/transactor.h"

#include <algorithm>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "service/failover_wait.h"

namespace armazem {
namespace {

using TransactionDone = Result<Transactor::Done>;

constexpr std::chrono::milliseconds locked_pause{100};
// A read may load this much beyond its limit. Fifty lookups in a large collection need many pages for a small answer.
constexpr std::size_t extra_page_bytes = std::size_t{2} << 20;

// Store::get_many loads such a key each time, and Store::read only once.
bool repeats_a_key(const Transaction& transaction) {
  std::unordered_set<std::string_view, TextHash> seen;
  return !std::ranges::all_of(transaction.keys,
                              [&seen](const DeclaredKey& one) { return seen.insert(one.key.text()).second; });
}

TransactionDone done_of_read(Result<Ending>&& ending) {
  if (!ending) return fail(std::move(ending.error()));
  if (*ending == Ending::damaged) return fail(ErrorCode::data_damaged, "a stored record fails its checks");
  return *ending == Ending::done ? Transactor::Done::yes : Transactor::Done::reads_too_much;
}

Task<TransactionDone> when_read(Task<Result<Ending>> reading) { co_return done_of_read(co_await std::move(reading)); }

// One call of Transactor::read.
struct PendingRead {
  Store& store;
  Transaction& transaction;
  std::size_t bytes_max;
  Deadline deadline;

  [[nodiscard]] Task<TransactionDone> run_in_store() const {
    Task<Result<Ending>> reading = store.read(transaction, bytes_max + extra_page_bytes, deadline);
    return reading.ready() ? Task<TransactionDone>(done_of_read(reading.take_ready())) : when_read(std::move(reading));
  }

  [[nodiscard]] Task<TransactionDone> run_if_found(Result<Snapshot>&& found) const {
    if (!found) return Task<TransactionDone>(fail(std::move(found.error())));
    if (found->too_large && repeats_a_key(transaction)) return run_in_store();
    if (found->too_large) return Task<TransactionDone>(Transactor::Done::reads_too_much);
    const Ending ending = run_on_snapshot(transaction, std::move(*found));
    return ending == Ending::postponed ? run_in_store() : Task<TransactionDone>(done_of_read(ending));
  }
};

Task<TransactionDone> run_when_found(PendingRead read, Task<Result<Snapshot>> finding) {
  Result<Snapshot> found = co_await std::move(finding);
  co_return co_await read.run_if_found(std::move(found));
}

}  // namespace

Task<TransactionDone> Transactor::write(std::shared_ptr<Transaction> transaction, Deadline deadline,
                                        std::chrono::milliseconds lock_wait) {
  transaction->seed = 0;
  const MonotonicTime begun = time_.now();
  std::optional<MonotonicTime> first_tried;
  const MonotonicClock::duration timeout = deadline.remaining(begun);
  const Deadline lock_deadline = Deadline::after(deadline.time(), lock_wait);
  const MonotonicTime end = Deadline::after(deadline.time(), large_extra_time()).time();
  FailoverWait failover(time_, failover_wait_, deadline);
  // The store has answered, perhaps after the pause for a large transaction. So a further try gets its time again.
  for (;; deadline = Deadline::at(std::min(end, Deadline::after(time_.now(), timeout).time()))) {
    transaction->not_before = next_tick();
    const Result<Ending> ending = co_await group_commit_.submit(transaction, deadline, std::exchange(first_tried, {}));
    if (co_await failover.wants_repeat(ending)) continue;
    if (!ending) co_return fail(ending.error());
    transaction->goes_last = false;  // Otherwise full batches could postpone it for ever.
    if (*ending == Ending::done) {
      // A repetition commits nothing, and its first attempt may still be waiting.
      const Tick newest = std::max(transaction->newest, transaction->not_before);
      while (const auto until = clock_.wait_to_answer(newest)) co_await sleep_until(*until);
    }
    switch (*ending) {
      case Ending::done: co_return Done::yes;
      case Ending::reads_too_much: co_return Done::reads_too_much;
      case Ending::postponed: first_tried = begun; continue;
      case Ending::refused:
        co_return fail(ErrorCode::internal, "the store can never take this write; nothing was changed");
      case Ending::damaged:
        co_return fail(ErrorCode::data_damaged, "a stored record fails its checks; nothing was changed");
      case Ending::locked: break;
    }
    const MonotonicTime next = time_.now() + locked_pause;
    if (lock_deadline.expired(next)) {
      co_return fail(ErrorCode::unavailable,
                     "another program keeps this key locked in the database, or a flush has not ended");
    }
    co_await sleep_until(next);
  }
}

Task<TransactionDone> Transactor::read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  if (failover_wait_.count() > 0) return read_through_failover(transaction, bytes_max, deadline);
  return read_once(transaction, bytes_max, deadline);
}

Task<TransactionDone> Transactor::read_through_failover(Transaction& transaction, std::size_t bytes_max,
                                                        Deadline deadline) {
  FailoverWait wait(time_, failover_wait_, deadline);
  co_return co_await wait.repeat([&] { return read_once(transaction, bytes_max, deadline); });
}

Task<TransactionDone> Transactor::read_once(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  const PendingRead pending{store_, transaction, bytes_max, deadline};
  transaction.seed = 0;
  if (transaction.is_large) return pending.run_in_store();
  if (transaction.keys.empty()) return pending.run_if_found(Snapshot{time_.wall_ms(), {}});
  Task<Result<Snapshot>> finding = store_.get_many(transaction.keys, bytes_max, deadline);
  if (finding.ready()) return pending.run_if_found(finding.take_ready());
  return run_when_found(pending, std::move(finding));
}

}  // namespace armazem
