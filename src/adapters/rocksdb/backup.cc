// Copies a data directory, also while a server uses it.
//
// The files of one moment are held open (held_files.h) and opened for reading with the checks of a start. That takes no
// lock and changes nothing. All records are then written into a new database. The change log is not copied, because a
// restored database gives the same positions to other changes. So the copy begins a log of its own, and watchers learn
// that theirs is gone.
#include <filesystem>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/held_files.h"
#include "adapters/rocksdb/new_directory.h"

namespace armazem {
namespace {

namespace fs = std::filesystem;
using namespace rocks;

// Its files stay as they are, whatever the server does.
Result<std::unique_ptr<Engine>> open_source(const RocksdbOptions& options) {
  const auto files = hold_files(options.path);
  if (!files) return fail(files.error());
  auto source = std::make_unique<Engine>(options, *files);
  const Result<bool> unfinished = open_and_check(options.path, *source, Replay::in_memory);
  if (!unfinished) return fail(unfinished.error());
  if (*unfinished) return unfit_directory(options.path, "holds no Armazém database");
  return source;
}

// Whether the key was written again after its tombstone.
bool is_hidden(const Engine& source, const rocksdb::Slice& key) {
  std::string record;
  return source.find_in(records_at, key.ToStringView(), record).ok();
}

rocksdb::Status copy_family(const Engine& source, FamilyIndex family, UnloggedWriter& target, BackupReport& report) {
  rocksdb::ReadOptions all;
  all.fill_cache = false;
  all.verify_checksums = true;
  all.readahead_size = std::size_t{2} << 20;
  const FixedMoment moment = source.write_back->fix(all_parts);
  const std::unique_ptr<rocksdb::Iterator> from = moment.iterate(family, all);
  for (from->SeekToFirst(); from->Valid(); from->Next()) {
    if (family == tombstones_at && is_hidden(source, from->key())) continue;
    rocksdb::Status status = target.write(family, from->key().ToStringView(), from->value().ToStringView());
    if (!status.ok()) return status;
    if (family == purge_at) continue;
    ++report.records;
    report.bytes += from->key().size() + from->value().size();
  }
  return from->status();
}

// Without the trusted time, a clock that is ahead at the first start would destroy values.
rocksdb::Status copy_noted_time(const Engine& source, UnloggedWriter& target) {
  std::string text;
  rocksdb::Status status = source.find_in(meta_at, clock_key, text);
  if (status.IsNotFound()) return rocksdb::Status::OK();
  if (!status.ok()) return status;
  return target.write(meta_at, clock_key, text);
}

Result<void> copy(const RocksdbOptions& from, const fs::path& into, BackupReport& report) {
  const auto source = open_source(from);
  if (!source) return fail(source.error());
  const auto database = create_database(from, into);
  if (!database) return fail(database.error());
  UnloggedWriter target(**database);
  for (const FamilyIndex family : {records_at, tombstones_at, purge_at}) {
    if (!(*source)->has(family)) continue;
    const rocksdb::Status status = copy_family(**source, family, target, report);
    if (!status.ok()) return fail(to_error(status, "copying"));
  }
  rocksdb::Status status = copy_noted_time(**source, target);
  if (status.ok()) status = target.finish();
  if (!status.ok()) return fail(to_error(status, "writing the backup out"));
  return {};
}

}  // namespace

Result<BackupReport> back_up(const RocksdbOptions& from, const std::string& to) {
  const auto exists = holds_database(from.path);
  if (!exists) return fail(exists.error());
  if (!*exists) return unfit_directory(from.path, "holds no Armazém database");
  BackupReport report;
  const auto written =
      write_new_directory(to, from.path, [&](const fs::path& into) { return copy(from, into, report); });
  if (!written) return fail(written.error());
  return report;
}

}  // namespace armazem
