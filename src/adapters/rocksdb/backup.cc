// Copies a data directory, also while a server uses it.
//
// The directory is opened as a RocksDB secondary, which takes no lock and changes nothing in it. Tables that the server
// deletes meanwhile stay readable, because they are held open. All records, as they are at one moment after the call,
// are written into a new database. The change log is not copied, because a restored database gives the same positions
// to other changes. So the copy begins a log of its own, and watchers learn that theirs is gone.
#include <filesystem>
#include <set>
#include <system_error>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/opened_into.h"

namespace armazem {
namespace {

namespace fs = std::filesystem;
using namespace rocks;

// ---- reading

// A try fails if the server deletes a file before it is opened here, or flushes in between.
constexpr int tries_max = 100;

// Changes with every flush and every new log. While it stays the same, no log was deleted.
std::set<std::string> logs_and_manifests(const std::string& path) {
  std::set<std::string> files;
  std::error_code error;
  for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    std::string name = entry->path().filename().string();
    std::error_code gone;
    if (name.starts_with("MANIFEST-")) name += " of " + std::to_string(entry->file_size(gone)) + " bytes";
    if (name.starts_with("MANIFEST-") || name.ends_with(".log")) files.insert(std::move(name));
  }
  return files;
}

// The records of one moment: each reading sees the same. RocksDB writes its log file into `scratch`, which must exist.
Result<std::unique_ptr<Engine>> try_to_open(const RocksdbOptions& options, const std::string& scratch) {
  auto source = std::make_unique<Engine>(options);
  source->settings.max_open_files = -1;  // opens every table at once and keeps it open, whatever the server deletes
  // The server may have deleted a log since the manifest was read.
  source->settings.track_and_verify_wals_in_manifest = false;
  source->wanted.erase(source->wanted.begin() + changes_at);  // format 1 has no change log
  auto status = rocksdb::DB::OpenAsSecondary(source->settings, options.path, scratch, source->wanted, &source->families,
                                             OpenedInto(source->db));
  // A secondary reads the manifest, then the logs. A log that was flushed to a table in between would be missing in
  // both: the reading counts only if no file changed during it.
  for (int tried = 0; status.ok() && tried < tries_max; ++tried) {
    const auto before = logs_and_manifests(options.path);
    status = source->db->TryCatchUpWithPrimary();
    if (status.ok() && source->log_unreadable) status = rocksdb::Status::Corruption("a log cannot be read");
    if (status.ok() && logs_and_manifests(options.path) == before) return source;
  }
  if (!status.ok()) return fail(open_error(options.path, status));
  return fail(ErrorCode::unavailable, "data directory '" + options.path + "' changes too fast to be copied");
}

// ---- copying

constexpr std::size_t batch_bytes = std::size_t{1} << 20;

tl::unexpected<Error> unfit_for_backup(const std::string& path, const std::string& why) {
  return fail(ErrorCode::precondition, "'" + path + "' " + why);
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

Result<BackupReport> copy(const RocksdbOptions& from, const std::string& into) {
  const std::string scratch = into + "/reader";  // inside, so that it is removed with the rest
  if (auto made = create_directory(scratch); !made) return fail(std::move(made.error()));
  auto source = try_to_open(from, scratch);
  for (int tried = 1; !source && tried < tries_max; ++tried) source = try_to_open(from, scratch);
  if (!source) return fail(std::move(source.error()));
  if (auto ours = check_format(from.path, **source); !ours) return fail(std::move(ours.error()));
  RocksdbOptions options = from;
  options.path = into + "/data";
  const auto target = Engine::open(options, OpenMode::first, nullptr);
  if (!target) return fail(target.error());
  auto report = copy_family(**source, **target, records_at);
  if (!report) return report;
  if (auto purge_entries = copy_family(**source, **target, purge_at); !purge_entries) return purge_entries;
  const auto status = (*target)->db->Flush(rocksdb::FlushOptions(), (*target)->families);
  if (!status.ok()) return fail(to_error(status, "writing the backup out"));
  return report;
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
  const std::string partial = named.string() + ".partial";
  fs::remove_all(partial, error);
  if (error) return unfit_for_backup(partial, "is of an earlier try and cannot be removed: " + error.message());
  auto report = copy(from, partial);
  if (report) fs::rename(partial + "/data", named, error);  // RocksDB has synced the files
  if (error) report = unfit_for_backup(to, "cannot be made: " + error.message());
  fs::remove_all(partial, error);
  if (!report) return report;
  if (auto synced = sync_directory(named.parent_path()); !synced) return fail(std::move(synced.error()));
  return report;
}

}  // namespace armazem
