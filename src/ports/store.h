// Store: the system of record. Adapters: RocksDB (embedded), PostgreSQL wire protocol (cluster), memory (tests).
//
// Thread rule: every method may be called from any executor; the returned task resumes its awaiter on the awaiter's own
// executor. Arguments that are references or spans must stay alive until the task has ended.
// Durability: when `write` succeeds, every change it reports as applied survives the loss of the process and of power.
// Deadlines: a call that cannot start before its deadline ends with deadline_exceeded and has had no effect. One that
// has started is allowed to end; an adapter that gives up on a started write says outcome_unknown. Errors:
// overloaded, unavailable and storage_full promise that nothing was done; data_damaged means that stored bytes failed
// their checks and no answer can be given for this key.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "async/task.h"
#include "core/apply.h"
#include "core/key.h"
#include "core/mutation.h"
#include "core/record.h"
#include "core/result.h"
#include "core/time.h"
#include "core/write_step.h"
#include "ports/health.h"

namespace armazem {

struct ScanRequest {
  std::string prefix;  // empty: all keys
  std::optional<std::string> after;  // keys strictly greater than this one; nullopt: from the start
  std::size_t limit = 100;  // 1 .. limits::scan_entries_max
  std::size_t bytes_max = limits::scan_bytes_max;  // the page ends after the entry that reaches it
  bool keys_only = false;  // values come back empty, except the heads of collections
  std::uint64_t now_ms = 0;  // records that are deleted or expired at this time are left out
  std::size_t read_bytes_max = std::numeric_limits<std::size_t>::max();  // The page ends when `read_bytes` reaches it.
};

struct ScanEntry {
  Key key;
  Record record;
  std::size_t value_bytes = 0;  // the value's size, also when it is left out
};

struct ScanPage {
  std::vector<ScanEntry> entries;  // in key order, bytewise
  // Where to continue: pass it as `after`. Set whenever more may follow, also on an empty page, because a page ends
  // after a bounded number of scanned records, tombstones included.
  std::optional<std::string> next_after;
  std::size_t read_bytes = 0;  // A store that has to read the values that it leaves out counts all that it has read.
  std::vector<Key> passed = {};  // A store that can have a cache names the deleted and expired records that it left out.
};

struct PurgeRequest {
  std::uint64_t before_ms = 0;  // removes tombstones whose version is older than this wall-clock time
  std::size_t limit = 1000;  // candidates checked in this step
  std::uint64_t retention_ms = 0;  // not 0: removes nothing that is younger than this by the store's own clock

  // `before_ms` for a store whose own clock shows `store_time_ms`.
  [[nodiscard]] std::uint64_t before_at(std::uint64_t store_time_ms) const noexcept {
    if (retention_ms == 0) return before_ms;
    return std::min(before_ms, store_time_ms > retention_ms ? store_time_ms - retention_ms : 0);
  }
};

struct PurgeReport {
  std::size_t removed = 0;
  bool more = false;  // call again
};

struct ExpireRequest {
  std::optional<std::uint64_t> trusted_limit_ms = {};  // of ClockGuard::limit
  std::size_t limit = 1000;  // records looked at in this step
  bool has_queue = true;  // see SweepTime
};

struct ExpireReport {
  std::uint64_t clock_ms = 0;  // the store's
  std::uint64_t trusted_ms = 0;  // `trusted_time` of it
  std::size_t announced = 0;
  std::size_t removed = 0;
  bool more = false;  // call again
  std::uint64_t lag_ms = 0;  // When the step began, the oldest record had been due for this long.
};

// Ready if `writing` is.
Task<Result<std::vector<Outcome>>> outcomes_of(Task<Result<BatchResult>> writing);

// The store as it was at one moment, for a reader that needs many calls. While it lives, the store keeps what is
// overwritten or deleted. It must not outlive the store. Its calls fail as unavailable if the store had to give it up.
class StoreMoment {
 public:
  virtual ~StoreMoment() = default;

  // These work as those of Store do, but the moment's own time decides what has expired.
  virtual Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) = 0;
  virtual Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) = 0;
  // Returns true if the store has given it up. Repeating a call is then in vain.
  [[nodiscard]] virtual bool is_lost() const noexcept = 0;
};

// See Store::show_values. It may be called under a lock, and its arguments are valid only during the call.
class ValueSink {
 public:
  // Returns false to give up.
  virtual bool take(std::string_view content_type, std::string_view bytes) = 0;
  virtual void take_absent() = 0;

 protected:
  ~ValueSink() = default;
};

class Store {
 public:
  virtual ~Store() = default;

  // The record as it stands, tombstone and expired ones included; nullopt when the key was never written or is purged.
  // Linearizable: sees every write that had ended before the call.
  virtual Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) = 0;

  // The same for several keys, from one moment. Beyond `bytes_max` of values, the snapshot is `too_large`. `keys` is
  // not empty. A record that is expired at the snapshot's time is not being renewed: the call waits for such a write.
  virtual Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                          Deadline deadline) = 0;

  // A shortcut for `get_many` that neither waits nor copies: it shows the live values of a few keys, in their order.
  // It may give up for any reason and return false. What it has shown then means nothing.
  [[nodiscard]] virtual bool show_values(std::span<const std::string_view> /*keys*/, ValueSink& /*sink*/) {
    return false;
  }

  // Runs a transaction that commits nothing, on one moment, with all keys and pages that it asks for. It may run several
  // times, and on any thread. `bytes_max` limits what it loads. The ending is `done`, `reads_too_much` or `damaged`.
  // Expired records are treated as by `get_many`, which is cheaper if the declared keys are enough.
  virtual Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) = 0;

  // Decides the batch by core/write_step.h, and makes all changes durable in one atomic step before the task ends.
  // Mutations of one key may repeat in a batch. An item that cannot be applied does not fail its batch. Its verdict or
  // ending says why: `refused` (too large, against a rule of the database), `damaged` or `locked`. In these cases, or
  // when a batch is too large for the store's memory, the batch may become several atomic steps. Mutations of one key
  // stay in version order, and no transaction is split or takes effect twice. After an error, the code says whether
  // anything may have been applied. At most limits::batch_mutations_max mutations.
  // With Batch::takes_ticket, the task may end at the decision. Until the ticket ends, only later batches see its changes.
  virtual Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) = 0;
  // `write` for mutations alone. outcomes[i] belongs to mutations[i].
  Task<Result<std::vector<Outcome>>> apply(std::vector<Mutation> mutations, ApplyGuard guard, Deadline deadline);

  // One page of live records. Not a snapshot across pages: a key written meanwhile appears if it lies after the cursor.
  virtual Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) = 0;

  // The moment has every write that had ended before the call. It is null if this store cannot hold one.
  virtual Task<Result<std::unique_ptr<StoreMoment>>> hold_moment(Deadline) { co_return std::unique_ptr<StoreMoment>(); }

  // One small step of core/sweep.h: announces expiries in the change log, and removes values and pages. Notes the trusted
  // time durably now and then. Safe beside any other call, also of other processes; each expiry is announced by one.
  virtual Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) = 0;

  // Removes old tombstones in one small step. Safe beside any other call. The store's clock must agree that they are
  // old: one process whose clock is ahead must not delete what proves that a write was applied. A store may
  // remove the tombstones of anonymous deletes later, without counting them.
  virtual Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) = 0;

  // The wall clock of the store's own machine, in Unix microseconds. nullopt: the store runs in this process.
  virtual Task<Result<std::optional<std::uint64_t>>> clock_us(Deadline) { co_return std::optional<std::uint64_t>(); }

  // Returns 0 unless work in the background holds memory of this process that it will free. Otherwise it is about the
  // number of files that the store will have to merge at once. Any thread may call it.
  [[nodiscard]] virtual std::size_t backlog() { return 0; }

  // Returns when it has last refused a write while its disk had no room for about this many bytes. It would have refused a pop of that size, too.
  [[nodiscard]] virtual MonotonicTime last_lack_of_room(std::size_t /*bytes*/) const noexcept {
    return MonotonicTime::min();
  }

  // Whether writes would be accepted now. Cheap; for readiness.
  virtual Task<TierHealth> health(Deadline deadline) = 0;
};

}  // namespace armazem
