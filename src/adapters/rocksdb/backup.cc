// Copies a data directory, also while a server uses it.
//
// The files of one moment are held open (held_files.h) and opened for reading with the checks of a start. That takes no
// lock and changes nothing. All records are then written into a new database. The change log is not copied, because a
// restored database gives the same positions to other changes. So the copy begins a log of its own, and watchers learn
// that theirs is gone.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/held_files.h"
#include "io/socket.h"

namespace armazem {
namespace {

namespace fs = std::filesystem;
using namespace rocks;

tl::unexpected<Error> unfit_for_backup(const std::string& path, const std::string& why) {
  return fail(ErrorCode::precondition, "'" + path + "' " + why);
}

// ---- the two databases

// Its files stay as they are, whatever the server does.
Result<std::unique_ptr<Engine>> open_source(const RocksdbOptions& options) {
  const auto files = hold_files(options.path);
  if (!files) return fail(files.error());
  auto source = std::make_unique<Engine>(options, *files);
  const Result<bool> unfinished = open_and_check(options.path, *source);
  if (!unfinished) return fail(unfinished.error());
  if (*unfinished) return unfit_for_backup(options.path, "holds no Armazém database");
  return source;
}

// A backup fails when its disk is full. RocksDB would wait for room.
struct NoRecovery final : rocksdb::EventListener {
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/, rocksdb::Status /*error*/,
                            bool* auto_recovery) override {
    *auto_recovery = false;
  }
};

Result<std::unique_ptr<Engine>> create_target(RocksdbOptions options, const fs::path& path) {
  std::error_code unknown;
  if (const std::uintmax_t free = fs::space(path.parent_path(), unknown).available; free < opening_bytes) {
    return fail(ErrorCode::storage_full, "no room for '" + path.string() + "': " + std::to_string(free >> 10) +
                                             " KiB are free. Make room on that disk");
  }
  options.path = path;
  return Engine::open(options, OpenMode::backup, std::make_shared<NoRecovery>());
}

// ---- copying

constexpr std::size_t batch_bytes = std::size_t{1} << 20;

// Whether the key was written again after its tombstone.
bool is_hidden(const Engine& source, const rocksdb::Slice& key) {
  rocksdb::PinnableSlice record;
  return source.db->Get(rocksdb::ReadOptions(), source.records(), key, &record).ok();
}

Result<BackupReport> copy_family(const Engine& source, const Engine& target, FamilyIndex family) {
  rocksdb::ReadOptions all;
  all.fill_cache = false;
  all.verify_checksums = true;
  all.readahead_size = std::size_t{2} << 20;
  const std::unique_ptr<rocksdb::Iterator> from(source.db->NewIterator(all, source.families[family]));
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;  // flushed and synced at the end, before the copy gets its name
  rocksdb::WriteBatch batch;
  const auto write = [&] {
    const auto status = target.db->Write(unlogged, &batch);
    batch.Clear();
    return status;
  };
  BackupReport report;
  rocksdb::Status status;
  for (from->SeekToFirst(); from->Valid() && status.ok(); from->Next()) {
    if (family == tombstones_at && is_hidden(source, from->key())) continue;
    status = batch.Put(target.families[family], from->key(), from->value());
    ++report.records;
    report.bytes += from->key().size() + from->value().size();
    if (status.ok() && batch.GetDataSize() >= batch_bytes) status = write();
  }
  if (status.ok()) status = from->status();
  if (status.ok()) status = write();
  if (!status.ok()) return fail(to_error(status, "copying"));
  return report;
}

// Without the trusted time, a clock that is ahead at the first start would destroy values.
rocksdb::Status copy_noted_time(const Engine& source, const Engine& target) {
  std::string text;
  rocksdb::Status status = source.db->Get(rocksdb::ReadOptions(), source.meta(), clock_key, &text);
  if (status.IsNotFound()) return rocksdb::Status::OK();
  if (!status.ok()) return status;
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  return target.db->Put(unlogged, target.meta(), clock_key, text);
}

Result<BackupReport> copy(const RocksdbOptions& from, const fs::path& into) {
  const auto source = open_source(from);
  if (!source) return fail(source.error());
  const auto target = create_target(from, into);
  if (!target) return fail(target.error());
  auto report = copy_family(**source, **target, records_at);
  if (!report) return report;
  if ((*source)->has(tombstones_at)) {
    auto tombstones = copy_family(**source, **target, tombstones_at);
    if (!tombstones) return tombstones;
    report->records += tombstones->records;
    report->bytes += tombstones->bytes;
  }
  if (auto purge_entries = copy_family(**source, **target, purge_at); !purge_entries) return purge_entries;
  rocksdb::Status status = copy_noted_time(**source, **target);
  if (status.ok()) status = finish_backup(**target);
  if (!status.ok()) return fail(to_error(status, "writing the backup out"));
  return report;
}

// ---- the directories

bool lies_in(const fs::path& inner, const fs::path& outer) {
  std::error_code error;
  const fs::path path = fs::weakly_canonical(inner, error);
  const fs::path around = fs::canonical(outer, error);
  return !error && std::ranges::mismatch(around, path).in1 == around.end();
}

// Creates the directory, or empties what an earlier try left. No other backup uses it while the result is open.
Result<io::FileDescriptor> claim_partial(const std::string& partial) {
  if (auto made = create_directory(partial); !made) return fail(std::move(made.error()));
  io::FileDescriptor lock(::open(partial.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!lock.is_open()) return unfit_for_backup(partial, "cannot be opened as a directory. Remove it");
  // Some file systems cannot lock a directory, and must still take backups.
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return unfit_for_backup(partial, "is being written by another backup. Wait for it, or choose another name");
  }
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(partial, error)) {
    if (entry.path().filename() == "data") continue;
    return unfit_for_backup(partial, "holds other files, and the backup needs that name. Choose another one");
  }
  if (!error) fs::remove_all(partial + "/data", error);
  if (error) return unfit_for_backup(partial, "is of an earlier try and cannot be removed: " + error.message());
  // A server would accept the directory while it is empty.
  if (auto made = create_directory(partial + "/data"); !made) return fail(std::move(made.error()));
  return lock;
}

// The finished copy could not be renamed to it.
bool is_mount_point(const fs::path& directory) {
  struct stat own{};
  struct stat parent{};
  return ::stat(directory.c_str(), &own) == 0 && ::stat(directory.parent_path().c_str(), &parent) == 0 &&
         own.st_dev != parent.st_dev;
}

// RocksDB has synced the files.
Result<void> give_name(const fs::path& finished, const fs::path& name) {
  std::error_code error;
  fs::rename(finished, name, error);
  if (error) return unfit_for_backup(name, "cannot be made: " + error.message());
  Result<void> synced = sync_directory(name.parent_path());
  if (!synced) fs::remove_all(name, error);
  return synced;
}

}  // namespace

Result<BackupReport> back_up(const RocksdbOptions& from, const std::string& to) {
  const auto exists = holds_database(from.path);
  if (!exists) return fail(exists.error());
  if (!*exists) return unfit_for_backup(from.path, "holds no Armazém database");
  if (to.empty()) return fail(ErrorCode::precondition, "the path of the backup is empty");
  std::error_code error;
  const bool unused = !fs::exists(to, error) || (fs::is_directory(to, error) && fs::is_empty(to, error));
  if (error || !unused) {
    return unfit_for_backup(to, "exists and is not an empty directory. Choose a new one for each backup");
  }
  fs::path named = fs::absolute(to).lexically_normal();
  if (!named.has_filename()) named = named.parent_path();
  if (fs::is_symlink(named, error)) named = fs::canonical(named, error);
  if (named.empty()) return unfit_for_backup(to, "is a link that leads nowhere. Choose another name");
  if (is_mount_point(named)) return unfit_for_backup(to, "is a mount point. Name a new directory inside it");
  const std::string partial = named.string() + ".partial";
  if (lies_in(from.path, partial)) {
    return unfit_for_backup(partial, "holds the data directory, and the backup needs that name. Choose another one");
  }
  const Result<io::FileDescriptor> claimed = claim_partial(partial);
  if (!claimed) return fail(claimed.error());
  Result<BackupReport> report = copy(from, partial + "/data");
  if (report) {
    if (auto done = give_name(partial + "/data", named); !done) report = fail(std::move(done.error()));
  }
  fs::remove_all(partial, error);
  return report;
}

}  // namespace armazem
