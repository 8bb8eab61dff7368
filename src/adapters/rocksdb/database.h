// The open database, and whether writing to it makes sense.
//
// A write that is refused here has certainly had no effect. One that the log began and could not finish may be in the
// log or not. After such a failure the database is closed and opened again, once there is room: what a restart would
// do, and what the tests cut the power for. Until then reads continue in the old one. DB::Resume looks simpler, but
// RocksDB 7.8 was seen to wait in it for ever, and to abort when it met the log that had failed
// (tests/store/contract/rocksdb_disk_full_test.cc, a few runs in a hundred).
//
// A start must turn the replayed log into tables. Without room for that, it begins in the same state: open for reads.
//
// Thread rule: what readers, health and metrics use, from any thread; the rest on the writer's strand. Only
// that replaces the engine, so it may use it without asking. The committer's thread may call `write` meanwhile.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <optional>

#include "adapters/rocksdb/disk_space.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/reclaimer.h"
#include "adapters/rocksdb/write_space.h"
#include "core/metrics.h"
#include "core/mutex.h"

namespace armazem::rocks {

class Database final : public WriteSpace {
 public:
  Database(const RocksdbOptions& options, const TimeSource& time) : options_(options), time_(time) {}
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  // No call may be running.
  ~Database();
  // See RocksdbStore::open.
  [[nodiscard]] Result<void> open();

  // ---- any thread

  // Keeps the engine open while it lives: for one read.
  struct EndRead {
    void operator()(std::atomic<std::size_t>* readers) const noexcept {
      readers->fetch_sub(1, std::memory_order_release);
    }
  };
  using ReadAccess = std::unique_ptr<std::atomic<std::size_t>, EndRead>;
  // Null while the database is being opened again.
  [[nodiscard]] ReadAccess try_read() noexcept;
  // Waits for that.
  [[nodiscard]] ReadAccess read() noexcept;
  // For readers that have access, and for the writer after `admit_write`. Null: the database could not be opened
  // again, not even for reading.
  [[nodiscard]] const Engine* engine() const noexcept { return engine_.get(); }

  // Why writes are refused now; nullopt: they are not.
  [[nodiscard]] std::optional<Error> trouble() const;
  // True when it is time for `reopen`.
  [[nodiscard]] bool recovery_due() const;
  [[nodiscard]] const DiskSpace& disk() const noexcept override { return disk_; }
  [[nodiscard]] const RocksdbOptions& options() const noexcept { return options_; }
  [[nodiscard]] MonotonicTime last_lack_of_room(std::uint64_t bytes) const noexcept;
  // The archive needs the log only after this position, also when the database has been opened again. Call it with access.
  void release_log(std::uint64_t position);

  // ---- the committer

  // Tries to open the database again, if the disk has room for a write of that size. No write may be in progress.
  void reopen(std::uint64_t needed_bytes);
  // Before a write. An error means that nothing was done.
  // It does not guard the reserve: that depends on what the write does (reserve_rules.h).
  [[nodiscard]] Result<void> admit_write();
  void wait_for_flush() override;
  [[nodiscard]] Room room_for(std::uint64_t bytes) override;
  [[nodiscard]] bool wait_for_room(std::uint64_t bytes, Deadline deadline) override;
  void note_refusal(std::uint64_t writable_bytes) noexcept override;
  // After `admit_write`. If the log cannot finish it, the error is outcome_unknown.
  [[nodiscard]] Result<void> write(std::span<LogBatch* const> batches);
  // After `admit_write`.
  [[nodiscard]] Reclaimer& reclaimer() noexcept { return *reclaimer_; }

 private:
  class FaultListener;
  [[nodiscard]] Result<void> check_room_to_open() const;
  [[nodiscard]] Result<void> open_for_writes();
  void open_for_reads(Error why);
  void unlock() noexcept;
  void drop_old_log();
  void set_fault(std::optional<Error> fault);
  [[nodiscard]] std::optional<Error> fault() const;
  [[nodiscard]] bool is_flushing() const { return !fault() && reclaimer_->is_flushing(); }

  const RocksdbOptions options_;
  const TimeSource& time_;

  // Readers inside, per processor: passing takes no lock, and readers share no cache line.
  struct alignas(64) ReaderCount {
    std::atomic<std::size_t> inside{0};
  };
  std::array<ReaderCount, 16> readers_;
  std::atomic<bool> shut_{false};
  std::unique_ptr<Engine> engine_;  // changes only while `shut_` is set and no reader is inside
  OpenMode mode_ = OpenMode::first;  // It stays so until the database has been open for writes.
  rocksdb::FileLock* lock_ = nullptr;  // RocksDB locks the directory only while it is open for writes.

  // The error that stops writes, as RocksDB's background threads and the writer report it.
  mutable Mutex mutex_;
  std::optional<Error> fault_ GUARDED_BY(mutex_);
  int recoveries_tried_ = 0;  // since the last that succeeded
  std::atomic<MonotonicTime> next_recovery_{MonotonicTime()};

  std::atomic<std::uint64_t> released_{0};
  DiskSpace disk_{options_, time_};
  // The time of the last refusal, by the bit width of the room that was left.
  std::array<std::atomic<MonotonicTime>, 65> refusals_{};
  bool has_waited_in_vain_ = false;  // This holds until the end of the flush.
  std::unique_ptr<Reclaimer> reclaimer_;  // It belongs to the engine, if that is open for writing.

  Counter write_failures_{"armazem_store_write_failures_total", "Batches that failed with an unknown outcome."};
  Counter recoveries_{"armazem_store_recoveries_total", "Times the database was opened again after a failure."};
};

}  // namespace armazem::rocks
