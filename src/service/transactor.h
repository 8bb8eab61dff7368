// Runs transactions (core/transaction.h): in the store's write step, or on a snapshot if they only read.
//
// They never enter the queue and never read the cache. So they fail without effect if the store stays down.
//
// Thread rule: any thread; stateless.
#pragma once

#include <memory>

#include "core/hybrid_clock.h"
#include "service/group_commit.h"

namespace armazem {

class Transactor {
 public:
  // All must outlive the transactor. Its calls wait `failover_wait` for a store that is unavailable.
  Transactor(Store& store, GroupCommit& group_commit, HybridClock& clock, const TimeSource& time,
             std::chrono::milliseconds failover_wait = {}) noexcept
      : store_(store), group_commit_(group_commit), clock_(clock), time_(time), failover_wait_(failover_wait) {}

  enum class Done : std::uint8_t {
    yes,  // the transaction has its answer, and what it committed is durable unless it has taken a ticket
    reads_too_much,  // its values and pages have more than `bytes_max`; it has had no effect
  };
  // Errors as in GroupCommit::submit. After outcome_unknown the store may still use the transaction: do not look at it.
  // `lock_wait` is added to the deadline while a key is locked, as by a large transaction of another process.
  Task<Result<Done>> write(std::shared_ptr<Transaction> transaction, Deadline deadline,
                           std::chrono::milliseconds lock_wait = {});
  // For one that commits nothing; it must stay alive until the task has ended. Linearizable. Ready without a coroutine
  // when the store has the records in memory. It runs again if it opens keys or pages. `bytes_max`: of what it loads.
  Task<Result<Done>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline);
  [[nodiscard]] bool show_values(std::span<const std::string_view> keys, ValueSink& sink) {
    return store_.show_values(keys, sink);
  }

  [[nodiscard]] MonotonicTime last_lack_of_room(std::size_t bytes) const noexcept {
    return store_.last_lack_of_room(bytes);
  }

  // Returns a tick above all that this process has stamped.
  [[nodiscard]] Tick next_tick() noexcept { return clock_.stamp(OpId()).tick(); }
  // Of the values that one transaction may read, and of those that it may write.
  [[nodiscard]] std::size_t bytes_max() const noexcept { return group_commit_.transaction_bytes_max(); }
  // Returns how long the store may take for one batch.
  [[nodiscard]] std::chrono::milliseconds store_timeout() const noexcept { return group_commit_.store_timeout(); }
  // Returns how much longer a large transaction may take.
  [[nodiscard]] std::chrono::milliseconds large_extra_time() const noexcept { return group_commit_.large_extra_time(); }

 private:
  Task<Result<Done>> read_once(Transaction& transaction, std::size_t bytes_max, Deadline deadline);
  Task<Result<Done>> read_through_failover(Transaction& transaction, std::size_t bytes_max, Deadline deadline);

  Store& store_;
  GroupCommit& group_commit_;
  HybridClock& clock_;
  const TimeSource& time_;
  const std::chrono::milliseconds failover_wait_;
};

}  // namespace armazem
