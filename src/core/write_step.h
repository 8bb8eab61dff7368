// The loop over a batch, the same for every store: a store loads the slots, calls `decide`, and writes the slots that
// changed. First come the mutations, per key in version order, then the transactions in their order of arrival.
//
// A transaction may ask for what the store cannot load at once. The step is then a void pass: the store fetches all that
// was missing, and decides the batch again in a new step.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "core/apply.h"
#include "core/commit_ticket.h"
#include "core/result.h"
#include "core/seeded_hash.h"
#include "core/time.h"
#include "core/transaction.h"
#include "core/workspace.h"

namespace armazem {

struct Batch {
  std::vector<Mutation> mutations;
  // Shared, because a caller may give up while the store still has its transaction.
  std::vector<std::shared_ptr<Transaction>> transactions = {};
  std::size_t bytes_max = limits::transaction_bytes_max;  // of the values that they read, and of those that they write
  bool names_used_keys = false;  // see BatchResult::used_keys
  // With a clock, transactions are timed. When they have used `time_max` together, the remaining ones are postponed.
  const TimeSource* time = nullptr;
  std::chrono::nanoseconds time_max{0};
  std::size_t page_bytes = limits::page_bytes_default;
  bool takes_ticket = false;  // The store may answer before the sync, with BatchResult::ticket.
};

struct BatchResult {
  BatchResult() = default;
  explicit BatchResult(const Batch& batch)
      : outcomes(batch.mutations.size()), endings(batch.transactions.size()), run_times(endings.size()) {}

  std::vector<Outcome> outcomes;  // of the mutations
  std::vector<Ending> endings;  // of the transactions
  std::vector<Key> used_keys;  // Transactions have read or written these keys of clients. The batch must ask for them.
  std::vector<std::chrono::nanoseconds> run_times;  // Each transaction has run for this long.
  std::chrono::nanoseconds load_time{0};  // A store that reads on the caller's thread has read for this long.
  std::optional<Error> refusal;  // If it is set, the items that are `refused` have met this error, and may pass later.
  CommitTicket ticket;
  std::chrono::nanoseconds sync_time{0};  // A store that syncs its own disk has needed this long lately.

  [[nodiscard]] Result<Outcome> outcome_of(std::size_t mutation) const {
    if (refusal && outcomes[mutation].verdict == Verdict::refused) return fail(*refusal);
    return outcomes[mutation];
  }
  [[nodiscard]] Result<Ending> ending_of(std::size_t transaction) const {
    if (refusal && endings[transaction] == Ending::refused) return fail(*refusal);
    return endings[transaction];
  }
};

// The items of a batch in the order of their decision. An item is the index of a mutation, or the number of mutations
// plus the index of a transaction.
[[nodiscard]] std::vector<std::uint32_t> step_order(const Batch& batch);

// Returns how many slots a step needs for these keys.
[[nodiscard]] std::size_t count_different(std::span<const Key* const> keys);

class WriteStep {
 public:
  // `items`: all of `step_order`, or some in that order. Both must outlive the step. Mutations stay as they are, so a
  // store can decide them again after a rollback, in a new step. The keys that are `expected` to be opened get slots, too.
  WriteStep(const Batch& batch, std::span<const std::uint32_t> items, const SeededHash* hash = nullptr,
            std::span<const Key> expected = {});

  // One for each key or receipt, in key order. With a `hash`, which is faster, only those of mutations are in that order.
  [[nodiscard]] std::span<Slot> slots() noexcept { return slots_; }
  // What the transactions need, in the order in which they need it; a slot may come again for its value. A store
  // loads in this order, until the next value would make more than Batch::bytes_max. Of the remaining slots, it need
  // only load those of mutations.
  struct Load {
    Slot* slot;
    bool with_value;
  };
  [[nodiscard]] std::span<const Load> loads() const noexcept { return loads_; }
  [[nodiscard]] bool has_transactions() const noexcept { return mutations_ < items_.size(); }
  // Whether a transaction depends on more than one key.
  [[nodiscard]] bool spans_keys() const noexcept {
    return spans_keys_ || (workspace_ && workspace_->has_opened_keys());
  }

  // Transactions beyond this number will be postponed.
  void run_at_most(std::size_t transactions) noexcept { transactions_max_ = transactions; }
  // `decide` will call it with each transaction's item, when that has run and before the next one does.
  void after_each_run(std::function<void(std::uint32_t)> observer) noexcept { observer_ = std::move(observer); }
  // Once. `guard` has the store's time. Fills in what `result` says of these items. Returns false after a void pass,
  // whose changes and results mean nothing.
  bool decide(ApplyGuard guard, RecordSource& source, ChangeSink& changes, BatchResult& result);
  // Returns how many transactions came before the first miss.
  [[nodiscard]] std::size_t transactions_before_miss() const noexcept { return transactions_before_miss_; }
  // After `decide`, it has all slots and pages. The store writes those that have changed.
  [[nodiscard]] Workspace& workspace() noexcept { return *workspace_; }  // NOLINT(bugprone-unchecked-optional-access)
  // Last, when the step is durable.
  void name_used_keys(BatchResult& result);

 private:
  void make_sorted_slots(std::span<const Key* const> keys);
  void make_hashed_slots(std::span<const Key* const> keys, const SeededHash& hash);
  void plan_loads(std::size_t expected);
  void decide_mutations(ApplyGuard guard, ChangeSink& changes, BatchResult& result);
  Outcome decide_mutation(const Mutation& mutation, Slot& slot, Slot* receipt, ApplyGuard guard, ChangeSink& changes);
  void decide_transactions(ApplyGuard guard, ChangeSink& changes, BatchResult& result);
  [[nodiscard]] Transaction& transaction_of(std::uint32_t item) const noexcept {
    return *batch_.transactions[item - batch_.mutations.size()];
  }

  const Batch& batch_;
  const std::span<const std::uint32_t> items_;
  std::size_t mutations_ = 0;  // the first items
  bool spans_keys_ = false;
  std::vector<Slot> slots_;
  std::vector<Key> receipt_keys_;
  // It has the slot of each mutation, then of each declared key, of each expected one, and of each receipt.
  std::vector<Slot*> uses_;
  std::vector<Load> loads_;
  std::optional<Workspace> workspace_;
  std::function<void(std::uint32_t)> observer_;
  std::size_t transactions_max_ = std::numeric_limits<std::size_t>::max();
  std::size_t transactions_before_miss_ = 0;
};

// Records of one moment, in the order of the keys that were asked for.
struct Snapshot {
  // The bytes of a value that its record lacks. They stay valid while `owner` lives, and count against no limit.
  struct Loan {
    std::size_t index = 0;
    std::string_view bytes;
    std::shared_ptr<const void> owner;
  };

  std::uint64_t now_ms = 0;  // the store's time
  std::vector<std::optional<Record>> records;
  bool too_large = false;  // their values have more bytes than was allowed; `records` says nothing
  std::vector<Loan> loans = {};  // Only keys with DeclaredKey::reads_part can have one.
};

// Runs a transaction that only reads. `snapshot` is of its keys. Returns `postponed` if it needs other keys or pages.
Ending run_on_snapshot(Transaction& transaction, Snapshot snapshot);
// Runs it on a source that shows one moment. Returns `postponed` after a void pass.
[[nodiscard]] Ending run_on_source(Transaction& transaction, RecordSource& source, std::uint64_t now_ms,
                                   std::size_t bytes_max);

// Returns the record in which a store keeps the page, without its bytes.
[[nodiscard]] Record record_of_page(const PageSlot& page, std::uint64_t now_ms);

}  // namespace armazem
