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

#include "adapters/rocksdb/hash_memtable.h"
#include "adapters/rocksdb/info_log.h"
#include "adapters/rocksdb/log_files.h"
#include "adapters/rocksdb/starts.h"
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
  TableFiles() : FileSystemWrapper(with_direct_writes(rocksdb::FileSystem::Default())) {}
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

// A new table waits until the log has synced all that it may get.
class TablesAfterLog final : public rocksdb::FileSystemWrapper {
 public:
  TablesAfterLog(const std::shared_ptr<rocksdb::FileSystem>& base, const Engine& engine)
      : FileSystemWrapper(base), engine_(engine) {}
  [[nodiscard]] const char* Name() const override { return "TablesAfterLog"; }

  IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".sst") && engine_.log) {
      const rocksdb::Status synced = engine_.log->sync_until(engine_.write_back->now().position);
      if (!synced.ok()) return IOStatus::IOError("syncing the log before " + name, synced.ToString());
    }
    return target()->NewWritableFile(name, options, file, debug);
  }

 private:
  const Engine& engine_;
};

std::shared_ptr<rocksdb::FileSystem> file_system_for(const RocksdbOptions& options, const Engine& engine) {
  const auto files = options.test_file_system ? options.test_file_system : std::make_shared<TableFiles>();
  return std::make_shared<TablesAfterLog>(with_checked_logs(files), engine);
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
  rocksdb::ColumnFamilyOptions old_changes = plain;
  old_changes.disable_auto_compactions = true;  // It is only read, and then dropped.
  return {{rocksdb::kDefaultColumnFamilyName, plain}, {"records", records},       {"purge", purge},
          {"changes", old_changes},                   {"tombstones", tombstones}, {"meta", plain}};
}

// A checkpoint of keys fills about one write buffer. Pages may stay dirty for longer, because lists never wait for them,
// and because random writes to a large collection reach the same page again only after many others.
RecordTable::Sizes table_sizes(const RocksdbOptions& options) noexcept {
  constexpr std::size_t dirty_page_bytes_max = std::size_t{128} << 20;
  const std::size_t cache = options.block_cache_bytes;
  const std::size_t bytes = std::max(cache / 4, std::min(options.write_buffer_bytes, cache / 2));
  const std::size_t key_bytes = std::min(bytes, options.write_buffer_bytes) / 2;
  return {bytes, key_bytes, std::min({bytes / 2, 2 * options.write_buffer_bytes, dirty_page_bytes_max})};
}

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
      env(rocksdb::NewCompositeEnv(with_yielding_compactions(
          with_lossy_info_log(files ? files : file_system_for(options, *this)), [this] { return memtable_bytes(); }))),
      table(std::make_shared<RecordTable>(table_sizes(options))),
      blocks(std::make_shared<BlockCache>(options.block_cache_bytes - table->bytes_max(), options.write_buffer_bytes)) {
  const std::shared_ptr<rocksdb::Cache>& cache = blocks->cache();
  wanted = all_families(options, cache, tombstone_filter);
  settings.env = env.get();
  settings.listeners.push_back(compactions);
  // Write buffers are charged to the cache, and push blocks out of it. At this size a flush begins, but only
  // `max_write_buffer_number` stops writes. With `allow_stall`, one large batch would hold all writes until it is flushed.
  settings.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(options.write_buffer_bytes, cache);
  settings.allow_concurrent_memtable_write = false;  // hash_memtable.h needs that.
  settings.paranoid_checks = true;
  // These two are for the logs of older formats.
  // The end of a log that a power loss tore off was never acknowledged; damage anywhere else must not pass unseen.
  settings.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  // A log that is missing as a whole would else look like a database that was never written.
  settings.track_and_verify_wals_in_manifest = true;
  // Otherwise each new file would take its full size at once, which a full disk does not have.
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

rocksdb::Status Engine::open_families(const std::vector<std::string>& names, const OpenFamilies& open) {
  std::vector<rocksdb::ColumnFamilyDescriptor> chosen = wanted;
  std::erase_if(chosen, [&names](const auto& family) { return !std::ranges::contains(names, family.name); });
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::Status status = open(chosen, &handles);
  for (rocksdb::ColumnFamilyHandle* const handle : handles) {
    const auto family = std::ranges::find(wanted, handle->GetName(), &rocksdb::ColumnFamilyDescriptor::name);
    families[static_cast<std::size_t>(family - wanted.begin())] = handle;
  }
  return status;
}

Engine::~Engine() {
  if (log) log->stop_threads();
  snapshots.release_all();
  for (rocksdb::ColumnFamilyHandle* family : families) {
    if (family != nullptr) db->DestroyColumnFamilyHandle(family).PermitUncheckedError();
  }
  delete db;
}

rocksdb::Status Engine::find_spilled(const rocksdb::ReadOptions& read, std::string_view key,
                                     rocksdb::PinnableSlice& stored, OperationKind& kind) const {
  kind = OperationKind::record;
  rocksdb::Status status = db->Get(read, records(), key, &stored);
  if (!status.IsNotFound() || Key::is_internal(key) || !has(tombstones_at)) return status;
  kind = OperationKind::tombstone;
  return db->Get(read, families[tombstones_at], key, &stored);
}

rocksdb::Status Engine::find_in(FamilyIndex family, std::string_view key, std::string& value) const {
  const OperationKind kind = family == records_at ? OperationKind::record
                             : family == purge_at ? OperationKind::place
                                                  : OperationKind::meta;
  rocksdb::Status status;
  const auto take = [&](const RecordTable::Held& held) {
    if (held.kind == kind) {
      value = held.value;
    } else {
      status = rocksdb::Status::NotFound();
    }
  };
  if (table->find(space_of(kind), key, RecordTable::latest, take) == RecordTable::Found::yes) return status;
  return db->Get(rocksdb::ReadOptions(), families[family], key, &value);
}

std::uint64_t Engine::property(FamilyIndex family, const std::string& name) const {
  std::uint64_t value = 0;
  if (has(family)) db->GetIntProperty(families[family], name, &value);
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

rocksdb::Status Engine::flush(std::initializer_list<FamilyIndex> flushed) const {
  rocksdb::FlushOptions at_once;
  at_once.allow_write_stall = true;  // Otherwise it waits for compactions, which may have no room.
  rocksdb::Status status;
  for (const FamilyIndex family : flushed) {
    if (status.ok()) status = db->Flush(at_once, families[family]);
  }
  return status;
}

rocksdb::Status Engine::write_unlogged(rocksdb::WriteBatch& batch) const {
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  blocks->expect_batch(batch.GetDataSize());
  const MutexLock lock(unlogged_writes);
  return db->Write(unlogged, &batch);
}

rocksdb::Status Engine::write(std::span<LogBatch* const> batches) const {
  if (!must_record_start) return log->write(batches);
  LogBatch start;
  if (rocksdb::Status staged = stage_start(*this, start); !staged.ok()) return staged;
  must_record_start = false;
  std::vector<LogBatch*> all{&start};
  all.append_range(batches);
  return log->write(all);
}

// A use takes 8 bytes, so each key has one if keys and values have 64 on average.
void Engine::obey(const DataLimit& wanted_limit) const {
  if (limit == wanted_limit) return;
  limit = wanted_limit;
  using Order = EvictionPolicy::Order;
  constexpr std::size_t cache_bytes_min = std::size_t{8} << 20;
  constexpr std::size_t use_bytes_min = std::size_t{64} << 10;
  const std::size_t all_bytes = blocks->bytes_max() + table->bytes_max();
  const bool bounds_caches = limit.bytes_max > 0 && !limit.evicts();
  const std::size_t cache_bytes = bounds_caches ? std::max<std::size_t>(limit.bytes_max, cache_bytes_min) : SIZE_MAX;
  table->keep_clean_at_most(cache_bytes / 4);
  blocks->keep_blocks_at_most(cache_bytes - cache_bytes / 4);

  const bool keeps_frequent = limit.policy.order == Order::least_frequently_used;
  const bool needs_uses = limit.evicts() && (keeps_frequent || limit.policy.order == Order::least_recently_used);
  const std::size_t use_bytes = std::max(std::min<std::size_t>(limit.bytes_max, all_bytes * 2) / 8, use_bytes_min);
  uses.use_bytes(needs_uses ? use_bytes : 0, keeps_frequent);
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
