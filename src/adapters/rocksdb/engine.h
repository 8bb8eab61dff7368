// RocksDB as this store uses it: how a data directory is checked, and how a database is set up, opened and closed.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/block_cache.h"
#include "adapters/rocksdb/compaction_room.h"
#include "adapters/rocksdb/deleted_runs.h"
#include "adapters/rocksdb/families.h"
#include "adapters/rocksdb/held_snapshots.h"
#include "adapters/rocksdb/limit/recent_uses.h"
#include "adapters/rocksdb/log/history.h"
#include "adapters/rocksdb/log/log.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "adapters/rocksdb/table/write_back.h"
#include "adapters/rocksdb/tombstone_filter.h"
#include "core/result.h"

namespace armazem::rocks {

// The driver's status as our error. For reads, and for writes that are known to have had no effect.
[[nodiscard]] Error to_error(const rocksdb::Status& status, std::string_view doing);
// Why the database could not be opened, with the path and what to do.
[[nodiscard]] Error open_error(const std::string& path, const rocksdb::Status& status);

// Raised with every change that older programs could not read; see record_codec.h and change_log.cc.
//   1   records, purge index
//   2   the change log; a database of format 1 gets one when it is opened
//   3   expiries in the change log, lanes in the purge index, internal keys; what format 2 has is read as it is
//   4   records whose entry in the purge index lies before their expiry; a history may have a fifth effect
//   5   the family `tombstones`, and heads with sizes; tombstones in `records` stay there until their purge
//   6   removed ranges, and records with the number of a removal (range_removals.h)
//   7   our own log (log/frames.h), which has the changes, too; RocksDB's log stays empty
inline constexpr std::uint64_t database_format = 7;

// The key in `meta` of the trusted time that was noted last (core/clock_guard.h).
inline constexpr const char* clock_key = "clock";

// RocksDB (7.8, with Debian's assertions) aborts when opening runs out of space halfway.
inline constexpr std::uint64_t opening_bytes = std::uint64_t{2}
                                               << 20;  // a manifest, a log, a flush of what is replayed

enum class OpenMode : std::uint8_t {
  first,  // checks everything, and creates the database where there is none; see RocksdbStore::open
  backup,  // as `first`, but no start accepts the new database until `finish_backup`
  again,  // what `first` has opened before
  read_only,  // while the others fail: the log is replayed in memory only
};

// A database: how it is set up, and, once it is open, its handles.
struct Engine {
  // Only the setup. `files` replaces the file system, unless it is null.
  explicit Engine(const RocksdbOptions& options, const std::shared_ptr<rocksdb::FileSystem>& files = nullptr);
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;
  ~Engine();
  // `listener` learns of the errors that stop writes. It may be null.
  static Result<std::unique_ptr<Engine>> open(const RocksdbOptions& options, OpenMode mode,
                                              const std::shared_ptr<rocksdb::EventListener>& listener);
  // Calls `open` with those of `wanted` that have one of these names, and keeps their handles.
  using OpenFamilies = std::function<rocksdb::Status(const std::vector<rocksdb::ColumnFamilyDescriptor>&,
                                                     std::vector<rocksdb::ColumnFamilyHandle*>*)>;
  [[nodiscard]] rocksdb::Status open_families(const std::vector<std::string>& names, const OpenFamilies& open);

  [[nodiscard]] rocksdb::ColumnFamilyHandle* records() const noexcept { return families[records_at]; }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* meta() const noexcept { return families[meta_at]; }
  // An older format that is open for reading lacks some families.
  [[nodiscard]] bool has(FamilyIndex family) const noexcept { return families[family] != nullptr; }
  // Finds the key's record, or else its tombstone, in RocksDB alone. `kind` says which.
  [[nodiscard]] rocksdb::Status find_spilled(const rocksdb::ReadOptions& read, std::string_view key,
                                             rocksdb::PinnableSlice& stored, OperationKind& kind) const;
  // Finds the newest entry of `records`, `purge` or `meta`.
  [[nodiscard]] rocksdb::Status find_in(FamilyIndex family, std::string_view key, std::string& value) const;
  // Returns one of rocksdb::DB::Properties, or 0.
  [[nodiscard]] std::uint64_t property(FamilyIndex family, const std::string& name) const;
  // The most that a checkpoint would write.
  [[nodiscard]] std::uint64_t memtable_bytes() const {
    return settings.write_buffer_manager->memory_usage() + table->dirty_bytes();
  }
  // Returns how many flushed tables wait for their first compaction.
  [[nodiscard]] std::uint64_t waiting_tables(FamilyIndex family) const;
  // It is false while RocksDB pauses after a compaction that had no room.
  [[nodiscard]] bool is_compacting() const;
  // Writes the write buffers of these families to tables, and waits for that.
  [[nodiscard]] rocksdb::Status flush(std::initializer_list<FamilyIndex> flushed) const;
  // The batch is durable only after a flush.
  [[nodiscard]] rocksdb::Status write_unlogged(rocksdb::WriteBatch& batch) const;
  // The only way to change records while there are readers. See Log::write.
  [[nodiscard]] rocksdb::Status write(std::span<LogBatch* const> batches) const;
  // Sizes the caches and `uses` for this limit. Only the writer's strand calls it, and reads `limit`.
  void obey(const DataLimit& wanted_limit) const;

  const bool has_table_files;  // its reads obey `no_waiting`; false with a file system that was replaced
  const std::unique_ptr<rocksdb::Env> env;
  const std::shared_ptr<RecordTable> table;  // A value that is lent keeps it.
  const std::unique_ptr<WriteBack> write_back = std::make_unique<WriteBack>(*this);
  const std::unique_ptr<LogHistory> history = std::make_unique<LogHistory>();
  std::unique_ptr<Log> log;  // It is null unless the database is open for a store's writes.
  const std::shared_ptr<BlockCache> blocks;
  const std::shared_ptr<CompactionWatch> compactions = std::make_shared<CompactionWatch>();
  mutable DataLimit limit;
  mutable RecentUses uses;
  mutable TombstoneFilter tombstone_filter;
  mutable HeldSnapshots snapshots;
  mutable DeletedRuns deleted_runs;
  mutable Mutex unlogged_writes;  // They take turns anyway, but a sanitizer cannot see that within RocksDB.
  // From this position on, no removed range hides a record, so reads need not look for one. The writer sets it.
  static constexpr std::uint64_t not_yet = ~std::uint64_t{0};
  mutable std::atomic<std::uint64_t> hides_nothing_from{not_yet};
  rocksdb::DBOptions settings;
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted;  // by FamilyIndex
  rocksdb::DB* db = nullptr;
  mutable bool must_record_start = false;  // The first write does so (starts.h).
  std::array<rocksdb::ColumnFamilyHandle*, family_count> families{};
};

// While it is set, this thread's reads end with Busy if they would wait for the disk. RocksDB either looks only into
// its block cache, or also reads files, for which an event loop must not wait. But the kernel often has the blocks that
// the block cache lacks, and such a read costs less than its transfer to a thread. A state of the thread, because
// RocksDB passes no option of ours to all of its reads.
inline constinit thread_local bool no_waiting = false;

// By default, RocksDB counts each comparison of two keys in a variable of the thread. Nothing reads these counters.
inline void stop_counting() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

// ---- the data directory (data_directory.cc)

// Whether there is a database of RocksDB; its content says whose. False: the directory is missing or empty, or holds a
// creation that was interrupted at its beginning. Fails when it holds something else, cannot be read or cannot be
// written. Changes nothing.
[[nodiscard]] Result<bool> holds_database(const std::string& path);
// If it is missing. With its parents, durably: after a power loss the data must not be below a directory that is gone.
[[nodiscard]] Result<void> create_directory(const std::string& path);
// Makes durable what was created or renamed in it.
[[nodiscard]] Result<void> sync_directory(const std::filesystem::path& path);

// True: the database has to be created, because there is none, or only an interrupted creation. Fails, without changing
// a file, when the directory is in use, not ours, of a newer format, or damaged.
[[nodiscard]] Result<bool> prepare_directory(const RocksdbOptions& options);
// Opens the database for reading, with the column families that it has. These are all the checks of its content that a
// start makes. True: it is an interrupted creation, which may lack any family.
[[nodiscard]] Result<bool> open_and_check(const std::string& path, Engine& found, Replay replay);
// The name that the file CURRENT has; empty if it cannot be read.
[[nodiscard]] std::string current_manifest(rocksdb::Env& env, const std::string& path);
// Stages the format's number: once it is written, the database is ours.
[[nodiscard]] rocksdb::Status stage_format(const Engine& engine, rocksdb::WriteBatch& batch);

// A backup has a mark from its first write to its last, and `open_and_check` refuses a database with the mark. So it
// refuses a backup that was interrupted, and a copy whose manifest was cut off, which RocksDB takes for an earlier state.
[[nodiscard]] rocksdb::Status stage_backup_mark(const Engine& engine, rocksdb::WriteBatch& batch);
// Flushes all that was written, and then removes the mark durably.
[[nodiscard]] rocksdb::Status finish_backup(const Engine& engine);

// ---- damage (damaged_files.cc)

// `status`, with which opening `engine` has failed, and the names of the files that caused it.
[[nodiscard]] rocksdb::Status with_damaged_files(const rocksdb::Status& status, const std::string& path,
                                                 const Engine& engine);

// ---- the trusted time (noted_time.cc)

// Stages the time of the newest version that it finds, if there are records and no time was noted.
[[nodiscard]] rocksdb::Status stage_first_noted_time(const Engine& engine, rocksdb::WriteBatch& batch);

}  // namespace armazem::rocks
