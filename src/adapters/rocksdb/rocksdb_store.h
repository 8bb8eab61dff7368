// Store on an embedded RocksDB: the default system of record. One directory, no other process.
//
// Threads: a get that finds everything in memory is answered on the caller's thread, without a lock and without a
// coroutine frame. Reads that may touch the disk run on a few reader threads behind a bounded queue, all writes on one
// strand (io/strand.h). Durability: `write` answers after the log was synced (log/log.h). A write that fails midway
// is answered outcome_unknown; after that, writes are refused without effect until the database could be opened again,
// which later writes and health checks try. Reads continue meanwhile, and wait only while it is being opened. Disk:
// below `reserve_bytes` of free space, writes that add data are refused as storage_full. The others, the sweep and the
// purge use the reserve (reserve_rules.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "core/time.h"
#include "ports/changes.h"
#include "ports/feed.h"
#include "ports/key_ledger.h"
#include "ports/store.h"

namespace rocksdb {
class FileSystem;
}

namespace armazem {

class ArchiveSource;

struct RocksdbOptions {
  std::string path;
  // Bounds what the database holds in memory: its table, blocks, indexes, filters and write buffers together.
  std::size_t block_cache_bytes = std::size_t{256} << 20;
  // Part of the above. Larger means fewer, larger table files and a longer replay after a crash.
  std::size_t write_buffer_bytes = std::size_t{32} << 20;
  std::uint64_t reserve_bytes = std::uint64_t{128} << 20;
  // What the log may take on the disk; beyond it the oldest changes go, many at once.
  std::uint64_t change_log_bytes_max = limits::change_log_bytes_max;
  std::size_t key_filter_bytes = 0;  // It bounds stored_keys.h. 0: an eighth of `block_cache_bytes`, besides it.
  bool checks_key_filter = false;  // Each key that it calls absent is read all the same.
  std::size_t reader_threads = 2;
  // Reads that wait for a reader thread; beyond them a read is refused as overloaded.
  std::size_t readers_waiting_max = 1024;
  // For tests only: replaces the file system, to cut the power or to fail a sync.
  std::shared_ptr<rocksdb::FileSystem> test_file_system = nullptr;
  // Unless it is 0, writes are answered before their sync, which comes this often. A power failure loses the last ones.
  std::chrono::milliseconds sync_interval{0};
  bool keeps_logs = false;  // The log stays until `archive_source` has released it, and has whole records in place of edits.
  bool records_start = false;  // A server sets it, also without an archive. See ArchiveSource::starts.

  [[nodiscard]] bool syncs_each_write() const noexcept { return sync_interval == std::chrono::milliseconds(0); }
};

class RocksdbStore : public Store, public ChangeLog, public KeyLedger {
 public:
  // Creates the directory, or continues in one that is ours. Any other is an error that names the path and what to do,
  // and changes no file: precondition for a foreign or newer directory, one in use, one that cannot be created or
  // written; data_damaged for a database whose files fail their checks. `time` must outlive the store. Blocks.
  // If the disk has no room for opening it, an existing store serves reads, and tries again as after a failed write.
  //
  // Destroying the store lets all calls end and closes. Callers must still be there to be resumed.
  static Result<std::unique_ptr<RocksdbStore>> open(const RocksdbOptions& options, const TimeSource& time);

  // The one executor that writes. A batcher that runs its loop here saves a hop per batch.
  [[nodiscard]] virtual Executor& write_executor() noexcept = 0;
  // Its listeners are called after the sync. Messages are never stored.
  [[nodiscard]] virtual Feed& feed() noexcept = 0;
  [[nodiscard]] virtual ArchiveSource& archive_source() noexcept = 0;
  // The store calls its disk full when less than this is free. Any thread may call it.
  [[nodiscard]] virtual std::uint64_t kept_free_bytes() const noexcept = 0;
};

struct BackupReport {
  std::uint64_t records = 0;  // tombstones included
  std::uint64_t bytes = 0;  // of keys and records, before compression
};

// Copies a data directory, also while a server works in it. The copy has every write that was acknowledged before the
// call. `to` must not exist, or be empty. It appears, complete and synced, only when all is well; until then the copy
// is called `to`.partial, and one that an earlier try left over is replaced. It has the checks of RocksdbStore::open,
// and verifies the checksum of every block that it copies. Fails with their errors, and as storage_full. Blocks.
[[nodiscard]] Result<BackupReport> back_up(const RocksdbOptions& from, const std::string& to);

}  // namespace armazem
