// Keeps what a blocking pop takes in the store until its client has it (docs/design/workers.md).
//
// Order of effects: the pop and an entry with its elements are one transaction. Then the answer is sent. Then the entry
// is either confirmed, which erases it, or given back, which returns the elements to their key. The entries of a process
// that has died are given back by its successor or by another process (service/leased_entries.h).
//
// A later pop erases the confirmed entries in its own transaction, so a busy queue needs no further sync.
//
// Thread rule: `tick`, `recover`, `flush` and `close` on one executor; the rest from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "collections/tree.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "service/leased_entries.h"

namespace armazem {

struct HandOverOptions {
  LeaseOptions lease = {};  // The hand-over sets `purpose` and `take_over`.
  // `tick` calls it with the number of elements that could not return, because their key has another type now.
  std::function<void(std::uint64_t)> on_drop = nullptr;
};

class HandOver {
 public:
  using EntryId = std::uint64_t;

  // One try of a pop. It is a value, because the transaction may outlive its caller.
  class Ticket {
   public:
    [[nodiscard]] EntryId id() const noexcept { return id_; }
    // The transaction should declare it, with its value.
    [[nodiscard]] const Key& key() const noexcept { return holder_->key(); }
    // Call it before the elements are removed from `key`, a list or a sorted set. They are in the order of the pop, which
    // began at `end`.
    void store(TransactionView& view, std::size_t key, Direction end, const Collection& elements) const;

   private:
    friend class HandOver;
    std::shared_ptr<const LeaseHolder> holder_;
    EntryId id_ = 0;
    // `store` erases these entries.
    std::vector<EntryId> confirmed_;
    std::vector<EntryId> confirmed_large_;
  };

  // Both must outlive it.
  HandOver(Transactor& transactor, const TimeSource& time, HandOverOptions options);

  [[nodiscard]] Ticket begin_try();
  enum class Stored : std::uint8_t { yes, no, unknown };
  // After `yes`, call `confirm`, `presume` or `give_back`. After `unknown`, the elements return if they were taken.
  void end_try(const Ticket& ticket, Stored stored);
  // These two take effect with a later transaction, which is repeated until it succeeds. `bytes` is about the size of
  // the elements.
  void confirm(EntryId entry, std::size_t bytes = 0);
  void give_back(EntryId entry);
  // Confirms the entry of a client that has only closed or stayed silent. It is given back if the store has lacked the
  // room for a copy since the answer, or fails to erase it. The client may have failed to write, too, and Celery forgets a job that
  // it cannot copy to another key.
  void presume(EntryId entry, std::size_t bytes, MonotonicTime answered);

  // To be called a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);
  // Gives back the entries of processes that have gone. `tick` does that, too.
  Task<Result<void>> recover() { return entries_.look_after(); }
  // Writes what was confirmed or given back until now.
  Task<Result<void>> flush(Deadline deadline);
  // Call it after the last pop. If it fails, all entries that are left count as those of a crash.
  Task<Result<void>> close(Deadline deadline);

 private:
  struct Counts;
  class Settlement;

  [[nodiscard]] LeaseOptions with_take_over(LeaseOptions lease) const;
  [[nodiscard]] bool has_work();
  // Leaves in `entries` those that it could not settle.
  Task<Result<void>> settle(std::vector<EntryId>& entries, bool gives_back, Deadline deadline);
  Task<void> flush_in_background();

  Transactor& transactor_;
  const TimeSource& time_;
  const std::function<void(std::uint64_t)> on_drop_;
  const std::shared_ptr<Counts> counts_;
  LeasedEntries entries_;
  Gate flushing_;

  Mutex mutex_;
  EntryId last_id_ GUARDED_BY(mutex_) = 0;
  std::vector<EntryId> confirmed_ GUARDED_BY(mutex_);
  std::vector<EntryId> confirmed_large_ GUARDED_BY(mutex_);  // A pop erases only one of these, because it loads it.
  std::vector<EntryId> confirmed_again_ GUARDED_BY(mutex_);  // Erasing these has failed, so no pop may depend on it.
  std::vector<EntryId> presumed_ GUARDED_BY(mutex_);
  std::vector<EntryId> given_back_ GUARDED_BY(mutex_);
};

}  // namespace armazem
