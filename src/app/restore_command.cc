#include "app/restore_command.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "adapters/rocksdb/restore.h"
#include "app/restoring.h"
#include "core/calendar.h"
#include "io/file.h"
#include "io/socket.h"

namespace armazem {
namespace {

using DataPath = std::filesystem::path;

std::unexpected<Error> cannot_replace(const DataPath& data, const std::string& why) {
  return fail(ErrorCode::precondition, "cannot replace '" + data.string() + "': " + why);
}

std::error_code last_error() { return {errno, std::generic_category()}; }

// Returns what it has restored, for the user.
Result<std::string> restore_into(const Settings& settings, const RestoreRequest& request, const std::string& to) {
  if (!settings.archive_url.empty()) return restore_archive(settings, to, request.point);
  RocksdbOptions backup = settings.rocksdb;
  backup.path = request.from;
  const Result<BackupReport> report = back_up(backup, to);
  if (!report) return fail(report.error());
  return "the backup " + request.from + " (" + std::to_string(report->records) + " records)";
}

Result<void> check_replaceable(const DataPath& data) {
  struct statx about{};
  if (::statx(AT_FDCWD, data.c_str(), 0, 0, &about) != 0) return io::file_result(last_error(), "read", data);
  if ((about.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) {
    return cannot_replace(data, "it is a mount point. Restore with --to into a new directory, and serve that");
  }
  if (is_data_directory(data) || is_unused_directory(data).value_or(false)) return {};
  return cannot_replace(data, "it is no data directory of Armazém. Check --data");
}

// Takes RocksDB's lock, so that no server uses the directory while the result is open.
Result<io::FileDescriptor> keep_servers_out(const DataPath& data) {
  const DataPath path = data / "LOCK";
  io::FileDescriptor file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return file;
  if (file.get() < 0) return fail(io::file_result(last_error(), "open", path).error());
  struct flock whole{};
  whole.l_type = F_WRLCK;
  if (::fcntl(file.get(), F_OFD_SETLK, &whole) == 0) return file;
  return cannot_replace(data, "a server is using it. Stop that first");
}

// Without this note of `armazem redis-server`, the next start would ask whether Redis's dump is newer than the store.
Result<void> copy_note_of_redis_files(const DataPath& from, const DataPath& to) {
  const DataPath note = from / "REDIS-FILES";
  const DataPath copy = to / note.filename();
  std::error_code error;
  if (!std::filesystem::exists(note, error)) return io::file_result(error, "read", note);
  std::filesystem::copy_file(note, copy, error);
  return error ? io::file_result(error, "copy", note) : io::sync_path(copy);
}

// What root restores must belong to the server's user.
Result<void> give_to_owner_of(const DataPath& model, const DataPath& restored) {
  struct stat about{};
  if (::geteuid() != 0) return {};
  if (::stat(model.c_str(), &about) != 0) return io::file_result(last_error(), "read", model);
  const auto give = [&about](const DataPath& path) {
    return ::lchown(path.c_str(), about.st_uid, about.st_gid) == 0 ? std::error_code() : last_error();
  };
  std::error_code error;
  std::filesystem::recursive_directory_iterator at(restored, error);
  while (!error && at != std::filesystem::recursive_directory_iterator()) {
    error = give(at->path());
    if (!error) at.increment(error);
  }
  return io::file_result(error ? error : give(restored), "change the owner of", restored);
}

Result<void> swap_directories(const DataPath& restored, const DataPath& data, const DataPath& replaced) {
  std::error_code error;
  std::filesystem::rename(data, replaced, error);
  if (error) return io::file_result(error, "rename", data);
  std::filesystem::rename(restored, data, error);
  if (!error) return io::sync_path(data.parent_path());
  std::error_code unreported;
  std::filesystem::rename(replaced, data, unreported);
  return io::file_result(error, "rename", restored);
}

Result<void> replace_data(const Settings& settings, const RestoreRequest& request, const DataPath& data) {
  if (Result<void> replaceable = check_replaceable(data); !replaceable) return replaceable;
  const Result<io::FileDescriptor> lock = keep_servers_out(data);
  if (!lock) return fail(lock.error());
  std::string time = rfc3339(SystemTime().wall_ms());
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  const DataPath restored = data.string() + ".restored";  // So the next run replaces what an interrupted one has left.
  const DataPath replaced = data.string() + ".replaced-" + time;
  const Result<std::string> what = restore_into(settings, request, restored);
  if (!what) return fail(what.error());
  Result<void> done = copy_note_of_redis_files(data, restored);
  if (done) done = give_to_owner_of(data, restored);
  if (done) done = io::sync_path(restored);
  if (done) done = swap_directories(restored, data, replaced);
  if (!done) return fail(std::move(done.error()).with_context("the restored data stays in " + restored.string()));
  std::printf("restored %s in %s\nthe replaced data is in %s\n", what->c_str(), data.c_str(), replaced.c_str());
  return {};
}

}  // namespace

bool is_data_directory(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::exists(path + "/CURRENT", unknown) || std::filesystem::exists(path + "/IDENTITY", unknown);
}

Result<void> check_restore(const RestoreRequest& request, const Settings& settings, bool is_data_given) {
  const auto wrong = [](std::string why) { return fail(ErrorCode::invalid_argument, std::move(why)); };
  const bool has_archive = !settings.archive_url.empty();
  if (request.from.empty() && (request.to.empty() || !has_archive)) {
    return wrong("'restore' needs --from with a backup or an archive");
  }
  if (!has_archive && (request.point.time_ms || request.point.number)) {
    return wrong("--at is for an archive; '" + request.from + "' is a backup, which has only one state");
  }
  if (!request.to.empty()) return {};
  if (settings.store != StoreKind::rocksdb) return wrong("'restore' replaces only the embedded store");
  if (!is_data_given) return wrong("'restore' needs --data with the directory to replace, or --to with a new one");
  return {};
}

Result<void> run_restore(const Settings& settings, const RestoreRequest& request) {
  const bool is_for_server = request.to.empty();
  const std::string& to = is_for_server ? settings.rocksdb.path : request.to;
  std::error_code error;
  if (is_for_server && std::filesystem::exists(to, error)) {
    const DataPath data = std::filesystem::canonical(to, error);
    return error ? io::file_result(error, "find", to) : replace_data(settings, request, data);
  }
  const Result<std::string> what = restore_into(settings, request, to);
  if (!what) return fail(what.error());
  std::printf("restored %s in %s\n", what->c_str(), to.c_str());
  return {};
}

}  // namespace armazem
