// Whether a directory may be used, and for what. Declared in engine.h.
#include <fcntl.h>
#include <rocksdb/env.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ranges>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/known_logs.h"
#include "adapters/rocksdb/opened_into.h"
#include "adapters/rocksdb/restore.h"
#include "core/text.h"
#include "io/socket.h"

namespace armazem::rocks {
namespace {

namespace fs = std::filesystem;

constexpr const char* format_key = "format";
constexpr const char* backup_mark_key = "unfinished_backup";

std::unexpected<Error> unfit(const fs::path& path, const std::string& why) {
  return fail(ErrorCode::precondition, "data directory '" + path.string() + "' " + why);
}

std::unexpected<Error> damaged_directory(const fs::path& path, const std::string& what) {
  return fail(ErrorCode::data_damaged, "data directory '" + path.string() + "'" + what +
                                           ". Nothing was changed. Restore the whole directory from a copy");
}

// Files that RocksDB writes before CURRENT makes them a database, and what a fresh volume brings along.
bool harmless_before_creation(std::string_view name) {
  return name == "LOCK" || name == "IDENTITY" || name.starts_with("SYNCED") || name == "lost+found" ||
         name.starts_with("LOG") || name.starts_with("MANIFEST-") || name.starts_with("OPTIONS-") ||
         name.ends_with(".dbtmp") || name.starts_with(known_logs_prefix) || name == refused_file;
}

struct SilentLogger final : rocksdb::Logger {
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
};

// RocksDB would roll its own log file before it finds the lock taken, so the lock is tried first. RocksDB's Env also
// knows the locks of this process, which the system does not report (and would drop at the first close).
Result<void> check_not_in_use(const std::string& path, rocksdb::Env& env) {
  const std::string lock_path = path + "/LOCK";
  if (!fs::exists(lock_path)) return {};
  rocksdb::FileLock* lock = nullptr;
  if (const auto status = env.LockFile(lock_path, &lock); !status.ok()) {
    return unfit(path,
                 "is in use by another process: " + status.ToString() + ". Stop that one or choose another directory");
  }
  env.UnlockFile(lock).PermitUncheckedError();
  return {};
}

std::unexpected<Error> not_ours(const std::string& path) {
  return unfit(path,
               "holds a RocksDB database of another program. Nothing was changed. Choose an empty directory or one "
               "that does not exist yet");
}

// From the back: `meta` answers at once for a finished database.
bool holds_no_key(const Engine& engine) {
  return std::ranges::all_of(std::views::reverse(engine.families), [&](rocksdb::ColumnFamilyHandle* family) {
    if (family == nullptr) return true;
    const std::unique_ptr<rocksdb::Iterator> all(engine.db->NewIterator(rocksdb::ReadOptions(), family));
    all->SeekToFirst();
    return !all->Valid() && all->status().ok();
  });
}

Result<void> check_format(const std::string& path, const Engine& engine) {
  std::string text;
  const auto status = engine.db->Get(rocksdb::ReadOptions(), engine.meta(), format_key, &text);
  if (status.IsNotFound()) return not_ours(path);
  if (!status.ok()) return fail(open_error(path, status));
  const auto format = parse_digits<std::uint64_t>(text);
  if (!format || *format == 0) return damaged_directory(path, ": the format number is unreadable");
  if (*format <= database_format) return {};
  return unfit(path, "has format " + text + ", this program knows up to " + std::to_string(database_format) +
                         ". Nothing was changed. Use the newer program that wrote it");
}

bool has_older_format(const Engine& engine) {
  std::string text;
  return !engine.find_in(meta_at, format_key, text).ok() || text != std::to_string(database_format);
}

Result<void> check_no_backup_mark(const std::string& path, const Engine& engine) {
  std::string text;
  const auto status = engine.db->Get(rocksdb::ReadOptions(), engine.meta(), backup_mark_key, &text);
  if (status.IsNotFound()) return {};
  if (!status.ok()) return fail(open_error(path, status));
  return damaged_directory(path, " is damaged: it is a backup that was interrupted, or its file " +
                                     current_manifest(*engine.env, path) + " was cut off");
}

bool has_file_like(const std::string& path, const Engine& engine, std::string_view suffix) {
  std::vector<std::string> names;
  engine.env->GetChildren(path, &names).PermitUncheckedError();  // RocksDB has just listed it
  return std::ranges::any_of(names, [suffix](const std::string& name) { return name.ends_with(suffix); });
}

// Of an open database that has `meta`.
Result<void> check_finished_database(const std::string& path, const Engine& found, Replay replay) {
  if (auto ours = check_format(path, found); !ours) return ours;
  if (auto finished = check_no_backup_mark(path, found); !finished) return finished;
  // The older formats have a log of RocksDB, even if it is empty. RocksDB would take a missing one for nothing written.
  if (has_older_format(found) && !has_file_like(path, found, ".log")) {
    return damaged_directory(path, ": the database is damaged, its log file is missing (*.log)");
  }
  const Result<FoundLog> log = replay_log(path, found, replay);
  if (!log) return fail(log.error());
  for (const FoundLog::File& file : log->files) found.history->add(file.head, file.bytes);
  if (!log->checkpoint) return {};
  found.history->add({.number = log->highest_number + 1, .start = log->end}, 0);  // It stands for the end.
  found.history->set_checkpoint(*log->checkpoint);
  return {};
}

}  // namespace

Result<void> sync_directory(const fs::path& path) {
  const io::FileDescriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.is_open() && ::fsync(directory.get()) == 0) return {};
  return unfit(path, std::string("cannot be synced: ") + std::strerror(errno));
}

Result<bool> holds_database(const std::string& path) {
  if (path.empty()) return fail(ErrorCode::precondition, "the path of the data directory is empty");
  std::error_code error;
  const fs::file_status status = fs::status(path, error);
  if (status.type() == fs::file_type::not_found) return false;
  if (error) return unfit(path, "cannot be looked at: " + error.message());
  if (status.type() != fs::file_type::directory) return unfit(path, "is not a directory");
  if (::access(path.c_str(), R_OK | W_OK | X_OK) != 0) {
    return unfit(path, std::string("cannot be written: ") + std::strerror(errno) + ". Give it to user id " +
                           std::to_string(::geteuid()) + " or choose another one");
  }
  std::string foreign;
  bool data = false;
  bool has_note = false;
  for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    if (name == "CURRENT") return true;
    has_note = has_note || name.starts_with(known_logs_prefix) || number_of_log(name) != 0;
    if (name.ends_with(".sst") || name.ends_with(".log") || number_of_log(name) != 0) {
      data = true;
    } else if (!harmless_before_creation(name)) {
      foreign = name;
    }
  }
  if (error) return unfit(path, "cannot be read: " + error.message());
  // A server leaves files of its own beside the database, such as PORTS.
  const bool was_served = data && has_note;
  if (!foreign.empty() && !was_served) {
    return unfit(path, "holds other files (such as '" + foreign +
                           "') and no Armazém database. Choose an empty directory or one that does not exist yet");
  }
  if (data) return damaged_directory(path, " holds table or log files, but its file CURRENT is missing");
  return false;
}

Result<void> create_directory(const std::string& path) {
  const fs::path full = fs::absolute(path).lexically_normal();
  std::vector<fs::path> created;
  std::error_code error;
  for (fs::path at = full; !fs::exists(at, error) && !error; at = at.parent_path()) created.push_back(at);
  if (!error) fs::create_directories(full, error);
  if (error) return unfit(path, "cannot be created: " + error.message());
  for (const fs::path& at : created) {
    if (auto synced = sync_directory(at.parent_path()); !synced) return synced;
  }
  return {};
}

rocksdb::Status stage_format(const Engine& engine, rocksdb::WriteBatch& batch) {
  return batch.Put(engine.meta(), format_key, std::to_string(database_format));
}

Result<bool> prepare_directory(const RocksdbOptions& options) {
  const std::string& path = options.path;
  const auto exists = holds_database(path);
  if (!exists) return fail(exists.error());
  if (!*exists) {
    if (auto created = create_directory(path); !created) return fail(std::move(created.error()));
    return true;
  }

  Engine found(options);
  if (auto unused = check_not_in_use(path, *found.env); !unused) return fail(std::move(unused.error()));
  return open_and_check(path, found, Replay::check_only);
}

// Read only, without a log file of its own and without the lock: that changes no byte. It reads all of the log and
// looks for every table, so damage is found before anything is touched. After a clean stop the log is nearly empty.
Result<bool> open_and_check(const std::string& path, Engine& found, Replay replay) {
  found.write_back->stop(rocksdb::Status::IOError("the database is open only for reading")).PermitUncheckedError();
  found.settings.info_log = std::make_shared<SilentLogger>();
  std::vector<std::string> existing;
  auto status = rocksdb::DB::ListColumnFamilies(found.settings, path, &existing);
  if (!status.ok())
    return fail(open_error(path, status).with_context("reading CURRENT and the MANIFEST that it names"));
  const auto exists = [&](FamilyIndex family) { return std::ranges::contains(existing, found.wanted[family].name); };
  const bool has_meta = exists(records_at) && exists(purge_at) && exists(meta_at);
  const bool has_others = std::ranges::any_of(existing, [&found](const std::string& name) {
    return !std::ranges::contains(found.wanted, name, &rocksdb::ColumnFamilyDescriptor::name);
  });
  if (has_others && !has_meta) return not_ours(path);
  ReplayedLogs replayed(path, found);
  rocksdb::DBOptions watched = found.settings;
  watched.wal_filter = &replayed;  // RocksDB calls it only while it opens.
  status = found.open_families(existing, [&](const auto& families, auto* handles) {
    return rocksdb::DB::OpenForReadOnly(watched, path, families, handles, OpenedInto(found.db));
  });
  if (auto of_one_time = replayed.check(); !of_one_time) return fail(std::move(of_one_time.error()));
  if (!status.ok()) return fail(open_error(path, with_damaged_files(status, path, found)));
  // Without a format number and without a key it is a creation of ours that was interrupted. But that has no tables.
  if (!has_others && holds_no_key(found)) {
    if (!has_file_like(path, found, ".sst")) return true;
    return damaged_directory(
        path, " is damaged: it has table files, but its file " + current_manifest(*found.env, path) + " names no data");
  }
  if (!has_meta) return not_ours(path);
  if (auto whole = check_finished_database(path, found, replay); !whole) return fail(std::move(whole.error()));
  return false;
}

std::string current_manifest(rocksdb::Env& env, const std::string& path) {
  std::string text;
  if (!rocksdb::ReadFileToString(&env, path + "/CURRENT", &text).ok()) return {};
  return text.substr(0, text.find('\n'));
}

rocksdb::Status stage_backup_mark(const Engine& engine, rocksdb::WriteBatch& batch) {
  return batch.Put(engine.meta(), backup_mark_key, rocksdb::Slice());
}

rocksdb::Status finish_backup(const Engine& engine) {
  rocksdb::WriteBatch unmarked;
  rocksdb::Status status = engine.flush({records_at, purge_at, tombstones_at, meta_at});
  if (status.ok()) status = unmarked.Delete(engine.meta(), backup_mark_key);
  if (status.ok()) status = engine.write_unlogged(unmarked);
  if (status.ok()) status = engine.flush({meta_at});
  return status;
}

}  // namespace armazem::rocks
