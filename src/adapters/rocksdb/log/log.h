// The write-ahead log of an open database. It makes each batch durable, and then shows it in the table.
//
// A *checkpoint* begins a new file, gives RocksDB all that the earlier ones have, and lets it write that to its tables.
// Only then does `meta` name the new file, and only then may the earlier ones go. A thread of its own does that.
//
// After any failure, it writes nothing more. The database has to be opened again (database.h).
//
// Thread rule: one thread at a time calls `write`. Any thread may call the rest.
#pragma once

#include <rocksdb/write_batch.h>

#include <atomic>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <stop_token>
#include <thread>

#include "adapters/rocksdb/log/batch.h"
#include "adapters/rocksdb/log/file_writer.h"
#include "adapters/rocksdb/log/replay.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "core/mutex.h"

namespace armazem::rocks {

class Log {
 public:
  // `engine` must outlive it.
  Log(const Engine& engine, const RocksdbOptions& options);
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;
  ~Log() { stop_threads(); }

  // Begins a file after the replay, with a checkpoint. `meta` becomes durable in the same step as that.
  [[nodiscard]] rocksdb::Status begin(const FoundLog& found, rocksdb::WriteBatch& meta);
  // Ends with a checkpoint, so that the next start has nothing to replay. A failure loses nothing.
  void close();
  // Call it before RocksDB is closed.
  void stop_threads();

  // It waits while the table is full. After an error, the log may have some of the batches.
  [[nodiscard]] rocksdb::Status write(std::span<LogBatch* const> batches);
  // Returns when the batches up to this one are durable. That is at once if each write is synced.
  [[nodiscard]] rocksdb::Status sync_until(std::uint64_t position);

  void request_checkpoint();
  // Returns true while a checkpoint, or the removal of old files, is about to free space.
  [[nodiscard]] bool is_freeing() const noexcept { return wants_checkpoint_ || wants_removal_ || is_working_; }
  // See LogHistory.
  void keep_at_most(std::uint64_t bytes);
  void release(std::uint64_t position);

 private:
  void append(const LogBatch& batch) REQUIRES(write_mutex_);
  void append(const FrameHead& frame, std::string_view body) REQUIRES(write_mutex_);
  void request(std::atomic<bool>& wish);
  void run_checkpoints(const std::stop_token& stop);
  void run_syncs(const std::stop_token& stop);

  // These run on the thread of checkpoints, or while there is none.
  [[nodiscard]] rocksdb::Status checkpoint();
  [[nodiscard]] rocksdb::Status begin_next_file(bool is_checkpoint, LogHead& newest);
  [[nodiscard]] rocksdb::Status store_checkpoint(const LogHead& head, rocksdb::WriteBatch& meta);
  void remove_files(std::span<const std::uint64_t> numbers) const;

  const Engine& engine_;
  const RocksdbOptions options_;
  const bool syncs_each_write_;
  const std::uint64_t checkpoint_bytes_;  // This much of the log asks for a checkpoint.

  Mutex write_mutex_;  // It is held from the append until the table has the batch.
  std::shared_ptr<LogFileWriter> file_ GUARDED_BY(write_mutex_);
  std::uint64_t logged_bytes_ GUARDED_BY(write_mutex_) = 0;  // It counts since the last checkpoint began.
  std::uint64_t marked_at_ GUARDED_BY(write_mutex_) = 0;
  std::atomic<std::uint64_t> file_bytes_max_{0};
  Mutex sync_mutex_;  // The kernel reports a failure to only one of two syncs, so they take turns.
  std::atomic<std::uint64_t> synced_{std::numeric_limits<std::uint64_t>::max()};  // A replay syncs what it reads.
  std::uint64_t checkpoint_number_ = 0;

  Mutex mutex_;
  ConditionVariable wish_came_;
  std::atomic<bool> wants_checkpoint_{false};
  std::atomic<bool> wants_file_{false};
  std::atomic<bool> wants_removal_{false};
  std::atomic<bool> is_working_{false};
  std::jthread checkpoints_;
  std::jthread syncs_;
};

}  // namespace armazem::rocks
