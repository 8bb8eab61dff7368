// The one owner of durability: it makes every write of the store, one synced write at a time (docs/design/writes.md).
//
// A batch is written at once, or it is *deferred*: the committer's thread writes it, and the strand decides the next ones
// meanwhile. The table shows a write only after its sync, so readers, backups and the archive never see a deferred batch.
// The strand must see it. So its code has no other way to the data than `find`, which knows the deferred batches, and
// `drained`, which waits for them.
//
// Order of effects: log, sync, visible to readers, events, end of the ticket.
//
// If a deferred write fails, it is *kept* with the batches that were decided after it, and new ones are refused. The strand
// opens the database again at once, and writes the kept batches in their order. It leaves out those that
// the log already has. So after a single failure, callers only see a slow sync. If this try
// fails too, the kept batches fail, because reads of expired keys and the server's stop wait for them.
//
// Thread rule: the store's strand, except for `feed` and `recover_on`.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "adapters/common/local_feed.h"
#include "adapters/rocksdb/commit/commit_group.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/range_removals.h"
#include "async/scope.h"

namespace armazem::rocks {

class Committer {
 public:
  // Both must outlive it.
  Committer(Database& database, const TimeSource& time);
  Committer(const Committer&) = delete;
  Committer& operator=(const Committer&) = delete;
  // Writes what is deferred. What is kept fails.
  ~Committer();

  // Lets kept batches recover without waiting for the next write. Call it with null before the strand is destroyed.
  void recover_on(Executor* strand);

  // ---- one batch

  // Call it first. It recovers from a failed write when that is due. An error means that nothing was done.
  [[nodiscard]] Result<void> admit();
  // Begins an empty batch, and drops one that was not committed.
  void begin();
  [[nodiscard]] StagedBatch& batch() noexcept { return *batch_; }
  // Returns when the batch and all before it are durable.
  [[nodiscard]] Result<void> commit();
  // May return before that, with a ticket.
  [[nodiscard]] Result<CommitTicket> commit_later();
  // Waits until all deferred batches are durable, or kept. In the second case, the current batch cannot be committed.
  void drain();

  // ---- the data as all committed batches leave it

  // Calls `use(stored, is_checked)` with the key's record, tombstone or page. `is_checked` says that a page needs no check.
  template <class Use>
  [[nodiscard]] rocksdb::Status find(std::string_view key, const Use& use) {
    const Known known = find_in_memory(key, use);
    if (known != Known::nothing) return known == Known::stored ? rocksdb::Status::OK() : rocksdb::Status::NotFound();
    rocksdb::PinnableSlice stored;
    rocksdb::Status status = find_spilled(key, stored);
    if (status.ok()) use(stored.ToStringView(), false);
    return status;
  }
  // The same without asking RocksDB.
  enum class Known : std::uint8_t { nothing, absent, stored };
  template <class Use>
  Known find_in_memory(std::string_view key, const Use& use) {
    Known known = Known::nothing;
    const auto show = [&](const RecordTable::Held& held) {
      known = held.kind == OperationKind::removal ? Known::absent : Known::stored;
      if (known == Known::stored) use(held.value, held.is_written);
    };
    if (const std::optional<RecordTable::Held> staged = find_deferred(key)) {
      show(*staged);
    } else {
      engine().table->find(KeySpace::records, key, RecordTable::latest, show);
    }
    return known;
  }
  void trust_page(std::string_view key) const { engine().table->trust(key); }
  // Returns whether the index of the sweep has this entry. The entries of deferred batches do not count.
  [[nodiscard]] bool has_index_entry(std::string_view entry) const;
  void prefetch(std::span<const std::string_view> keys) const { engine().table->prefetch(keys); }
  // Leaves `removals` as it is if the last call has found none, and no batch has staged any since.
  [[nodiscard]] Result<void> load_removals(RangeRemovals& removals);
  // Calls `drain`, as iterators and snapshots require. That holds until the next `commit_later`.
  [[nodiscard]] Database& drained();
  // Calls `drain`, and returns the moment for iterating over that part.
  [[nodiscard]] FixedMoment fix(TablePart part) { return drained().engine()->write_back->fix(part); }

  // ---- the state

  [[nodiscard]] WriteSpace& space() noexcept { return database_; }
  [[nodiscard]] std::size_t deferred_bytes() const noexcept;
  // How long a write waits for the disk. It follows the fastest of the recent writes.
  [[nodiscard]] std::chrono::nanoseconds sync_time() const noexcept { return sync_time_; }
  [[nodiscard]] Feed& feed() noexcept { return feed_; }
  // Returns true if the batch that was begun last has been committed.
  [[nodiscard]] bool has_committed() const noexcept { return has_committed_; }
  // It grows whenever the database may have been opened again.
  [[nodiscard]] std::uint64_t recoveries() const noexcept { return recoveries_; }
  // Call these two only after `admit` has succeeded.
  void obey(const DataLimit& limit) const { engine().obey(limit); }
  [[nodiscard]] RecentUses& uses() const noexcept { return engine().uses; }

 private:
  [[nodiscard]] const Engine& engine() const noexcept { return *database_.engine(); }
  [[nodiscard]] std::optional<RecordTable::Held> find_deferred(std::string_view key);
  [[nodiscard]] rocksdb::Status find_spilled(std::string_view key, rocksdb::PinnableSlice& stored) const;
  [[nodiscard]] bool may_defer() const;
  void forget_ended();

  void recover();
  void drop_kept();
  Task<void> recover_kept();

  // These run on the committer's thread, or on the strand after `drain`.
  [[nodiscard]] Result<void> write(CommitGroup& group);
  [[nodiscard]] Result<void> log_and_sync();
  void abandon(const CommitGroup& group);
  void run_thread();

  Database& database_;
  const TimeSource& time_;
  LocalFeed feed_;

  // These belong to the strand.
  std::unique_ptr<StagedBatch> batch_;
  std::vector<std::unique_ptr<StagedBatch>> spare_;  // They are kept for their memory.
  std::deque<CommitGroup> deferred_;  // The oldest is first.
  std::string joined_;  // It has the record that `find_deferred` has shown last.
  bool has_committed_ = false;
  std::uint64_t recoveries_ = 0;

  // These belong to the caller of `write`.
  std::vector<LogBatch*> unlogged_;
  std::optional<std::uint64_t> unannounced_position_;  // It is that of the first batch with events of a failed write.
  std::atomic<std::chrono::nanoseconds> sync_time_{std::chrono::nanoseconds(0)};

  Mutex mutex_;
  ConditionVariable work_came_;
  ConditionVariable group_ended_;
  CommitGroup* open_ GUARDED_BY(mutex_) = nullptr;  // The thread has not taken this group yet.
  std::atomic<bool> keeps_{false};  // It changes under the mutex. While it is set, the thread writes nothing.
  bool stops_ GUARDED_BY(mutex_) = false;
  Executor* strand_ GUARDED_BY(mutex_) = nullptr;
  BackgroundTasks recovering_;

  Counter writes_{"armazem_store_batches_total", "Batches written, one sync each."};
  Counter deferrals_{"armazem_store_deferred_batches_total", "Batches whose sync did not hold up the next batch."};
  static constexpr std::array<double, 12> sync_bounds_seconds = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005,
                                                                 0.01,   0.025,   0.05,   0.1,   0.25,   1.0};
  DurationHistogram sync_times_{"armazem_store_sync_seconds", "Time to write and sync one batch.", sync_bounds_seconds};
  std::jthread thread_;  // It is joined first.
};

}  // namespace armazem::rocks
