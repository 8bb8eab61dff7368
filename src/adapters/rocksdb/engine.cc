#include "adapters/rocksdb/engine.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "adapters/rocksdb/commit/batch_operations.h"
#include "adapters/rocksdb/hash_memtable.h"
#include "adapters/rocksdb/info_log.h"
#include "adapters/rocksdb/known_logs.h"
#include "adapters/rocksdb/log_files.h"
#include "adapters/rocksdb/opened_into.h"
#include "adapters/rocksdb/starts.h"
#include "core/assert.h"
#include "core/text.h"
#include "io/socket.h"

namespace armazem::rocks {
namespace {

// ---- files that can be read without waiting for the disk: see `no_waiting`

using rocksdb::IOStatus;

// It ignores RocksDB's hint that reads are random. Workers read a backlog in order, and the kernel then reads ahead.
class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(io::FileDescriptor file, std::string name) : file_(std::move(file)), name_(std::move(name)) {}

  IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions&, rocksdb::Slice* result, char* buffer,
                rocksdb::IODebugContext*) const override {
    std::size_t done = 0;
    while (done < size) {
      const iovec rest{buffer + done, size - done};
      const auto at = static_cast<off_t>(offset + done);
      const ssize_t count = ::preadv2(file_.get(), &rest, 1, at, no_waiting ? RWF_NOWAIT : 0);
      if (count < 0 && errno == EINTR) continue;
      if (count <= 0 && no_waiting) return IOStatus::Busy();  // some file systems do not support it
      if (count < 0) return IOStatus::IOError("reading " + name_, std::strerror(errno));
      if (count == 0) break;  // the end of the file
      done += static_cast<std::size_t>(count);
    }
    *result = rocksdb::Slice(buffer, done);
    return IOStatus::OK();
  }
  IOStatus Prefetch(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions&,
                    rocksdb::IODebugContext*) override {
    ::readahead(file_.get(), static_cast<off_t>(offset), size);
    return IOStatus::OK();
  }

 private:
  const io::FileDescriptor file_;
  const std::string name_;
};

class TableFiles final : public rocksdb::FileSystemWrapper {
 public:
  TableFiles() : FileSystemWrapper(with_padded_logs(rocksdb::FileSystem::Default())) {}
  [[nodiscard]] const char* Name() const override { return "TableFiles"; }

  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions&,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file, rocksdb::IODebugContext*) override {
    if (no_waiting) return IOStatus::Busy();
    io::FileDescriptor opened(::open(name.c_str(), O_RDONLY | O_CLOEXEC));
    if (!opened.is_open() && errno == ENOENT) return IOStatus::PathNotFound("opening " + name, std::strerror(ENOENT));
    if (!opened.is_open()) return IOStatus::IOError("opening " + name, std::strerror(errno));
    *file = std::make_unique<TableFile>(std::move(opened), name);
    return IOStatus::OK();
  }
};

std::shared_ptr<rocksdb::FileSystem> file_system_for(const RocksdbOptions& options) {
  const auto files =
      options.test_file_system ? with_padded_logs(options.test_file_system) : std::make_shared<TableFiles>();
  return with_known_logs(options.keeps_logs ? with_kept_logs(files) : files);
}

// ---- settings: the one place with tuning in it

// A compaction holds a block of each table of level 0 that it reads, and a block may be a whole large value. Some
// versions of RocksDB add tables beyond `max_compaction_bytes` unless this option forbids it.
void keep_compactions_bounded(auto& family) {
  if constexpr (requires { family.ignore_max_compaction_bytes_for_input; })
    family.ignore_max_compaction_bytes_for_input = false;
}

rocksdb::ColumnFamilyOptions family_options(const RocksdbOptions& options,
                                            const rocksdb::BlockBasedTableOptions& table) {
  rocksdb::ColumnFamilyOptions family;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  family.compression = rocksdb::kLZ4Compression;
  // Not yet when a write buffer becomes a table: the next compaction rewrites it anyway.
  family.compression_per_level = {rocksdb::kNoCompression, family.compression};
  // Half, so that one buffer can fill while the other is being flushed.
  family.write_buffer_size = std::max<std::size_t>(options.write_buffer_bytes / 2, std::size_t{64} << 10);
  family.max_write_buffer_number = 3;
  // A compaction needs room for its output before it frees its input. With these sizes, one fits the default reserve.
  family.target_file_size_base = std::uint64_t{16} << 20;
  // Level 0 is merged when it has this size, too. So a small container merges fewer tables of large values at once.
  family.max_bytes_for_level_base = std::clamp<std::uint64_t>(4 * family.write_buffer_size, 8 << 20, 32 << 20);
  family.max_compaction_bytes = std::uint64_t{48} << 20;
  keep_compactions_bounded(family);
  family.level_compaction_dynamic_level_bytes = true;
  return family;
}

// Written at its end, read near its end, dropped at its front: whole tables go, the oldest first, once all of them are
// larger than the bound (FIFO compaction). So the bound costs no write and no rewriting.
rocksdb::ColumnFamilyOptions changes_options(const RocksdbOptions& options, rocksdb::BlockBasedTableOptions table) {
  constexpr std::size_t tables_wanted = 32;  // at the bound: each reading looks into the index of every one
  table.filter_policy = nullptr;  // single entries are never looked up
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinarySearch;
  rocksdb::ColumnFamilyOptions family = family_options(options, table);
  family.write_buffer_size = std::clamp<std::size_t>(options.change_log_bytes_max / tables_wanted,
                                                     std::size_t{64} << 10, family.write_buffer_size);
  family.compaction_style = rocksdb::kCompactionStyleFIFO;
  family.compaction_options_fifo.max_table_files_size = options.change_log_bytes_max;
  // Small tables, as restarts leave them, are not put together: RocksDB 7.8 then lost the oldest changes after some
  // power losses (tests/store/crash/power_loss_test.cc found it).
  family.compaction_options_fifo.allow_compaction = false;
  // Age must drop nothing: an empty log counts as damage. With FIFO compaction, RocksDB 7.8 replaces a `ttl` of 0 by
  // `periodic_compaction_seconds`, which is 30 days unless it is set.
  family.ttl = 0;
  family.periodic_compaction_seconds = 0;
  family.num_levels = 1;
  family.compression_per_level.clear();  // nothing is rewritten here
  family.level_compaction_dynamic_level_bytes = false;
  return family;
}

std::vector<rocksdb::ColumnFamilyDescriptor> all_families(const RocksdbOptions& options,
                                                          const std::shared_ptr<rocksdb::Cache>& cache,
                                                          const TombstoneFilter& filter) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));  // bits per key: 1 % false positives
  // Otherwise indexes and filters would lie outside of every bound.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  // A hash in each block: point reads are what this store does all day.
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  table.format_version = 5;
  const rocksdb::ColumnFamilyOptions plain = family_options(options, table);
  rocksdb::ColumnFamilyOptions records = plain;
  records.memtable_factory = hash_memtables();
  // A table of which much is deleted is compacted at once, or every purge would step over what earlier ones removed.
  // Records are left to the reclaimer: each flush of a draining queue would be pushed through all levels.
  constexpr std::size_t window = 1024;
  constexpr std::size_t deletions_in_window = 512;
  rocksdb::ColumnFamilyOptions purge = records;
  purge.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(window, deletions_in_window));
  rocksdb::ColumnFamilyOptions tombstones = purge;
  tombstones.compaction_filter = &filter;
  return {{rocksdb::kDefaultColumnFamilyName, plain},   {"records", records},       {"purge", purge},
          {"changes", changes_options(options, table)}, {"tombstones", tombstones}, {"meta", plain}};
}

// A quarter of the cache that the write buffers leave.
std::size_t hot_bytes(const RocksdbOptions& options) noexcept {
  return (options.block_cache_bytes - std::min(options.block_cache_bytes, options.write_buffer_bytes)) / 4;
}

// The records and tombstones of a batch, in its order. They point into it.
struct WrittenRecords {
  WrittenRecords(const Engine& engine, const rocksdb::WriteBatch& batch) {
    const std::uint32_t records = engine.records()->GetID();
    const std::uint32_t tombstones = engine.tombstones()->GetID();
    keys.reserve(batch.Count());
    stored.reserve(batch.Count());
    for_each_operation(batch, [&](const BatchOperation& one) {
      if (one.family_id != records && one.family_id != tombstones) return;
      keys.push_back(one.key);
      stored.push_back(one.value);
    });
  }

  std::vector<std::string_view> keys;
  std::vector<std::optional<std::string_view>> stored;  // It is nullopt for a record that is deleted.
};

ErrorCode code_of(const rocksdb::Status& status) noexcept {
  // A table that is gone is damage, not an outage: trying again does not bring it back.
  if (status.IsCorruption() || status.IsPathNotFound()) return ErrorCode::data_damaged;
  if (status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit) return ErrorCode::storage_full;
  if (status.IsIOError() || status.IsShutdownInProgress() || status.IsBusy() || status.IsTryAgain() ||
      status.IsTimedOut() || status.IsAborted()) {
    return ErrorCode::unavailable;
  }
  return ErrorCode::internal;
}

}  // namespace

Engine::Engine(const RocksdbOptions& options, const std::shared_ptr<rocksdb::FileSystem>& files)
    : has_table_files(!files && !options.test_file_system),
      env(rocksdb::NewCompositeEnv(with_yielding_compactions(with_lossy_info_log(files ? files : file_system_for(options)),
          [this] { return memtable_bytes(); }))),
      hot(std::make_unique<HotRecords>(hot_bytes(options))),
      blocks(std::make_shared<BlockCache>(options.block_cache_bytes - hot->bytes_max(), options.write_buffer_bytes)) {
  const std::shared_ptr<rocksdb::Cache>& cache = blocks->cache();
  wanted = all_families(options, cache, tombstone_filter);
  settings.env = env.get();
  settings.listeners.push_back(compactions);
  // Write buffers are charged to the cache, and push blocks out of it. At this size a flush begins, but only
  // `max_write_buffer_number` stops writes. With `allow_stall`, one large batch would hold all writes until it is flushed.
  settings.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(options.write_buffer_bytes, cache);
  settings.allow_concurrent_memtable_write = false;  // There is one writer, and hash_memtable.h needs that.
  settings.paranoid_checks = true;
  // The end of a log that a power loss tore off was never acknowledged; damage anywhere else must not pass unseen.
  settings.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  // A log that is missing as a whole would else look like a database that was never written.
  settings.track_and_verify_wals_in_manifest = true;
  // Otherwise `purge` and `meta`, which change rarely, would keep every log. Also bounds replay, to about a second.
  settings.max_total_wal_size = 4 * options.write_buffer_bytes;
  // Otherwise each log would take the size of all write buffers at once, which a full disk does not have.
  settings.allow_fallocate = false;
  settings.avoid_flush_during_shutdown = true;  // Database does it, where it can
  settings.max_open_files = 512;  // leaves most of the usual 1,024 descriptors to connections
  settings.bytes_per_sync = std::uint64_t{1} << 20;  // no burst of writeback in front of a log sync
  // After an error that stops writes the store opens the database again: see database.h.
  settings.max_bgerror_resume_count = 0;
  settings.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  settings.keep_log_file_num = 2;
  settings.max_log_file_size = std::size_t{1} << 20;
  settings.max_manifest_file_size = std::uint64_t{4} << 20;
  settings.stats_dump_period_sec = 0;
  settings.stats_persist_period_sec = 0;
}

// ---- opening

Result<std::unique_ptr<Engine>> Engine::open(const RocksdbOptions& options, OpenMode mode,
                                             std::shared_ptr<rocksdb::EventListener> listener) {
  auto engine = std::make_unique<Engine>(options);
  rocksdb::DBOptions& settings = engine->settings;
  if (mode == OpenMode::first || mode == OpenMode::backup) {
    const auto create = prepare_directory(options);
    if (!create) return fail(create.error());
    settings.create_if_missing = *create;
    const rocksdb::Status numbered = number_files_by_the_clock(options.path, *engine->env);
    if (!numbered.ok()) return fail(open_error(options.path, numbered));
  }
  settings.create_missing_column_families = true;  // an older format has fewer
  settings.listeners.push_back(engine->blocks);
  if (listener) settings.listeners.push_back(std::move(listener));
  const bool read_only = mode == OpenMode::read_only;
  engine->is_read_only = read_only;
  engine->must_record_start = options.records_start;
  auto status =
      read_only ? rocksdb::DB::OpenForReadOnly(settings, options.path, engine->wanted, &engine->families,
                                               OpenedInto(engine->db))
                : open_for_writing(options.path, *engine);
  // What a database of this format begins with, if it is new or an older program created it.
  rocksdb::WriteBatch batch;
  if (status.ok() && !read_only) status = stage_format(*engine, batch);
  if (status.ok() && !read_only) status = stage_log_begin(*engine, batch);
  if (status.ok() && mode == OpenMode::first) status = stage_first_noted_time(*engine, batch);
  if (status.ok() && mode == OpenMode::backup) status = stage_backup_mark(*engine, batch);
  if (status.ok() && batch.Count() > 0) {
    rocksdb::WriteOptions synced;
    synced.sync = true;
    status = engine->db->Write(synced, &batch);
    // To a table at once: otherwise a database that lost its log would look like one whose creation was interrupted.
    if (status.ok()) status = engine->db->Flush(rocksdb::FlushOptions(), engine->meta());
  }
  if (!status.ok()) return fail(open_error(options.path, status));
  engine->blocks->add_earlier_tables(*engine->db);
  return engine;
}

Engine::~Engine() {
  snapshots.release_all();
  for (rocksdb::ColumnFamilyHandle* family : families) db->DestroyColumnFamilyHandle(family).PermitUncheckedError();
  delete db;
}

rocksdb::Status Engine::find(const rocksdb::ReadOptions& read, std::string_view key,
                             rocksdb::PinnableSlice& stored) const {
  rocksdb::Status status = db->Get(read, records(), key, &stored);
  if (!status.IsNotFound() || Key::is_internal(key)) return status;
  return db->Get(read, tombstones(), key, &stored);
}

std::uint64_t Engine::property(FamilyIndex family, const std::string& name) const {
  std::uint64_t value = 0;
  db->GetIntProperty(families[family], name, &value);
  return value;
}

std::uint64_t Engine::waiting_tables(FamilyIndex family) const {
  std::string count;
  db->GetProperty(families[family], rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &count);
  return parse_digits<std::uint64_t>(count).value_or(0);
}

bool Engine::is_compacting() const {
  return !compactions->has_given_up() && property(records_at, rocksdb::DB::Properties::kNumRunningCompactions) > 0;
}

void Engine::flush() const {
  // Every acknowledged write is synced already: a failure here loses nothing that was promised.
  rocksdb::FlushOptions at_once;
  at_once.allow_write_stall = true;  // Otherwise it waits for compactions, which may have no room.
  db->Flush(at_once, families).PermitUncheckedError();
}

rocksdb::Status Engine::write(rocksdb::WriteBatch& batch) const {
  rocksdb::WriteOptions options;
  options.sync = true;  // always: see log_files.h
  if (must_record_start) {
    if (rocksdb::Status recorded = record_start(*this); !recorded.ok()) return recorded;
    must_record_start = false;
  }
  blocks->expect_batch(batch.GetDataSize());
  const WrittenRecords records(*this, batch);
  for (const std::string_view key : records.keys) hot->begin_write(key);
  rocksdb::Status status = db->Write(options, &batch);
  for (std::size_t i = 0; i < records.keys.size(); ++i) {
    if (i % HotRecords::prefetched_keys_max == 0) hot->prefetch(std::span(records.keys).subspan(i));
    // The writer keeps its own pages (writer_pages.h). A page gets here when it is read.
    const bool is_kept = status.ok() && !records.keys[i].starts_with(page_key_prefix);
    hot->end_write(records.keys[i], is_kept ? records.stored[i] : std::nullopt);
  }
  return status;
}

// ---- errors

Error to_error(const rocksdb::Status& status, std::string_view doing) {
  return Error{code_of(status), status.ToString()}.with_context(doing);
}

Error open_error(const std::string& path, const rocksdb::Status& status) {
  Error error = to_error(status, "opening data directory '" + path + "'");
  if (error.code == ErrorCode::data_damaged) {
    error.message += ". The database is damaged; nothing was changed. Restore the whole directory from a copy";
  } else if (error.code == ErrorCode::storage_full) {
    error.message += ". Make room on that disk and start again";
  } else {
    error.code = ErrorCode::precondition;
    error.message += ". Check that the directory can be read and written and that no other process uses it";
  }
  return error;
}

}  // namespace armazem::rocks
