// RocksDB as this store uses it: how a data directory is checked, and how a database is set up, opened and closed.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/block_cache.h"
#include "adapters/rocksdb/compaction_room.h"
#include "adapters/rocksdb/held_snapshots.h"
#include "adapters/rocksdb/hot_records.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "adapters/rocksdb/tombstone_filter.h"
#include "core/result.h"

namespace armazem::rocks {

// The driver's status as our error. For reads, and for writes that are known to have had no effect.
[[nodiscard]] Error to_error(const rocksdb::Status& status, std::string_view doing);
// Why the database could not be opened, with the path and what to do.
[[nodiscard]] Error open_error(const std::string& path, const rocksdb::Status& status);

// The column families, in this order. RocksDB requires `default`, which stays empty. `meta` is created last: a database
// that has it was created by us.
enum FamilyIndex : std::size_t { default_at, records_at, purge_at, changes_at, tombstones_at, meta_at };

// Raised with every change that older programs could not read; see record_codec.h and change_log.cc.
//   1   records, purge index
//   2   the change log; a database of format 1 gets one when it is opened
//   3   expiries in the change log, lanes in the purge index, internal keys; what format 2 has is read as it is
//   4   records whose entry in the purge index lies before their expiry; a history may have a fifth effect
//   5   the family `tombstones`, and heads with sizes; tombstones in `records` stay there until their purge
//   6   removed ranges, and records with the number of a removal (range_removals.h)
inline constexpr std::uint64_t database_format = 6;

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
  // `listener` learns of background errors; may be null.
  static Result<std::unique_ptr<Engine>> open(const RocksdbOptions& options, OpenMode mode,
                                              std::shared_ptr<rocksdb::EventListener> listener);

  [[nodiscard]] rocksdb::ColumnFamilyHandle* records() const noexcept { return families[records_at]; }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* purge_entries() const noexcept { return families[purge_at]; }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* changes() const noexcept { return families[changes_at]; }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* meta() const noexcept { return families.back(); }
  [[nodiscard]] rocksdb::ColumnFamilyHandle* tombstones() const noexcept { return families[tombstones_at]; }
  // An older format that is open for reading lacks the last families before `meta`.
  [[nodiscard]] bool has(FamilyIndex family) const noexcept { return family + 1 < families.size(); }
  // Finds the key's record, or else its tombstone. A write never removes the tombstone that it hides, so the two
  // lookups need no snapshot.
  [[nodiscard]] rocksdb::Status find(const rocksdb::ReadOptions& read, std::string_view key,
                                     rocksdb::PinnableSlice& stored) const;
  // Returns one of rocksdb::DB::Properties, or 0.
  [[nodiscard]] std::uint64_t property(FamilyIndex family, const std::string& name) const;
  // The most that a flush of all memtables would write.
  [[nodiscard]] std::uint64_t memtable_bytes() const { return settings.write_buffer_manager->memory_usage(); }
  // Returns how many flushed tables wait for their first compaction.
  [[nodiscard]] std::uint64_t waiting_tables(FamilyIndex family) const;
  // It is false while RocksDB pauses after a compaction that had no room.
  [[nodiscard]] bool is_compacting() const;
  // Flushes all memtables, for example before closing, so that the next start has no log to replay.
  void flush() const;
  // The only way to change records while there are readers: it keeps `hot` right. It syncs.
  [[nodiscard]] rocksdb::Status write(rocksdb::WriteBatch& batch) const;

  const bool has_table_files;  // its reads obey `no_waiting`; false with a file system that was replaced
  const std::unique_ptr<rocksdb::Env> env;
  const std::unique_ptr<HotRecords> hot;
  const std::shared_ptr<BlockCache> blocks;
  const std::shared_ptr<CompactionWatch> compactions = std::make_shared<CompactionWatch>();
  mutable TombstoneFilter tombstone_filter;
  mutable HeldSnapshots snapshots;
  // From this sequence number on, no removed range hides a record, so reads need not look for one. The writer sets it.
  static constexpr rocksdb::SequenceNumber not_yet = ~rocksdb::SequenceNumber{0};
  mutable std::atomic<rocksdb::SequenceNumber> hides_nothing_from{not_yet};
  rocksdb::DBOptions settings;
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted;  // to be opened
  rocksdb::DB* db = nullptr;
  bool is_read_only = false;  // It was opened with OpenMode::read_only.
  mutable bool must_record_start = false;  // The first write does so (starts.h).
  std::vector<rocksdb::ColumnFamilyHandle*> families;  // of `wanted`
};

// While it is set, this thread's reads end with Busy if they would wait for the disk. RocksDB either looks only into
// its block cache, or also reads files, for which an event loop must not wait. But the kernel often has the blocks that
// the block cache lacks, and such a read costs less than its transfer to a thread. A state of the thread, because
// RocksDB passes no option of ours to all of its reads.
inline constinit thread_local bool no_waiting = false;

// By default, RocksDB counts each comparison of two keys in a variable of the thread. Nothing reads these counters.
inline void stop_counting() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

// ---- the file that shows whether the newest log is lost (synced_mark.cc)

// After a synced write: from now on, the database must have all writes up to this one. False: it must be tried again.
[[nodiscard]] bool mark_synced(const std::string& path, const Engine& engine);
// Of a database that has replayed its logs: fails when writes are missing that were marked.
[[nodiscard]] Result<void> check_synced_mark(const std::string& path, const Engine& engine);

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
[[nodiscard]] Result<bool> open_and_check(const std::string& path, Engine& found);
// The name that the file CURRENT has; empty if it cannot be read.
[[nodiscard]] std::string current_manifest(rocksdb::Env& env, const std::string& path);
// Stages the format's number where there is another or none: once it is written, the database is ours.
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

// ---- the change log (change_log.cc)

// Collects changes until they fill an entry.
class ChangeChunk {
 public:
  // As in ChangeSink.
  void add(std::string_view key, const Record& record, std::string_view bytes);
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms);
  [[nodiscard]] bool full() const noexcept { return body_.size() >= bytes_max; }
  // Stages the entry, if there are any changes, and clears the chunk. Takes the log's newest position, returns the new.
  [[nodiscard]] std::uint64_t stage(const Engine& engine, rocksdb::WriteBatch& batch, std::uint64_t newest);
  void clear() noexcept {
    count_ = 0;
    body_.clear();
  }

 private:
  // A page of a watch reads an entry as a whole; a batch of small writes makes one.
  static constexpr std::size_t bytes_max = std::size_t{64} << 10;
  std::uint64_t count_ = 0;
  std::string body_;  // kept for its memory
};

// Stages the beginning of a log where there is none.
[[nodiscard]] rocksdb::Status stage_log_begin(const Engine& engine, rocksdb::WriteBatch& batch);

// Stages the newest entry once more. RocksDB drops a table that is larger than the whole log may be, so after a large
// batch the end of the log must also be in the next table.
void stage_log_end(const Engine& engine, rocksdb::WriteBatch& batch);

// Position of the newest change; the next one continues from it. May touch the disk, as do the functions below.
[[nodiscard]] Result<std::uint64_t> newest_position(const Engine& engine);
[[nodiscard]] Result<ChangeLogState> log_state(const Engine& engine);
[[nodiscard]] Result<ChangePage> read_log(const Engine& engine, const ChangesRequest& request);

}  // namespace armazem::rocks
