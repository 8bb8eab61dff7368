#include "adapters/rocksdb/new_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "io/socket.h"

namespace armazem::rocks {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t unlogged_batch_bytes = std::size_t{1} << 20;

// A backup fails when its disk is full. RocksDB would wait for room.
struct NoRecovery final : rocksdb::EventListener {
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/, rocksdb::Status /*error*/,
                            bool* auto_recovery) override {
    *auto_recovery = false;
  }
};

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
  if (!lock.is_open()) return unfit_directory(partial, "cannot be opened as a directory. Remove it");
  // Some file systems cannot lock a directory, and must still take backups.
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return unfit_directory(partial, "is being written by another backup. Wait for it, or choose another name");
  }
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(partial, error)) {
    if (entry.path().filename() == "data") continue;
    return unfit_directory(partial, "holds other files, and the backup needs that name. Choose another one");
  }
  if (!error) fs::remove_all(partial + "/data", error);
  if (error) return unfit_directory(partial, "is of an earlier try and cannot be removed: " + error.message());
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
  if (error) return unfit_directory(name, "cannot be made: " + error.message());
  Result<void> synced = sync_directory(name.parent_path());
  if (!synced) fs::remove_all(name, error);
  return synced;
}

}  // namespace

std::unexpected<Error> unfit_directory(const std::string& path, const std::string& why) {
  return fail(ErrorCode::precondition, "'" + path + "' " + why);
}

Result<void> write_new_directory(const std::string& to, const std::string& in_use,
                                 const std::function<Result<void>(const fs::path&)>& write) {
  if (to.empty()) return fail(ErrorCode::precondition, "the path of the backup is empty");
  std::error_code error;
  const bool unused = !fs::exists(to, error) || (fs::is_directory(to, error) && fs::is_empty(to, error));
  if (error || !unused) {
    return unfit_directory(to, "exists and is not an empty directory. Choose a new one for each backup");
  }
  fs::path named = fs::absolute(to).lexically_normal();
  if (!named.has_filename()) named = named.parent_path();
  if (fs::is_symlink(named, error)) named = fs::canonical(named, error);
  if (named.empty()) return unfit_directory(to, "is a link that leads nowhere. Choose another name");
  if (is_mount_point(named)) return unfit_directory(to, "is a mount point. Name a new directory inside it");
  const std::string partial = named.string() + partial_suffix;
  if (lies_in(in_use, partial)) {
    return unfit_directory(partial, "holds the data directory, and the backup needs that name. Choose another one");
  }
  const Result<io::FileDescriptor> claimed = claim_partial(partial);
  if (!claimed) return fail(claimed.error());
  Result<void> done = write(partial + "/data");
  if (done) done = give_name(partial + "/data", named);
  fs::remove_all(partial, error);
  return done;
}

Result<std::unique_ptr<Engine>> create_database(RocksdbOptions options, const fs::path& path) {
  std::error_code unknown;
  if (const std::uintmax_t free = fs::space(path.parent_path(), unknown).available; free < opening_bytes) {
    return fail(ErrorCode::storage_full, "no room for '" + path.string() + "': " + std::to_string(free >> 10) +
                                             " KiB are free. Make room on that disk");
  }
  options.path = path;
  return Engine::open(options, OpenMode::backup, std::make_shared<NoRecovery>());
}

rocksdb::Status UnloggedWriter::write(FamilyIndex family, std::string_view key, std::optional<std::string_view> value) {
  rocksdb::ColumnFamilyHandle* const handle = target_.families[family];
  const rocksdb::Status status = value ? batch_.Put(handle, key, *value) : batch_.Delete(handle, key);
  return status.ok() && batch_.GetDataSize() >= unlogged_batch_bytes ? write_batch() : status;
}

rocksdb::Status UnloggedWriter::finish() {
  const rocksdb::Status status = write_batch();
  return status.ok() ? finish_backup(target_) : status;
}

rocksdb::Status UnloggedWriter::write_batch() {
  rocksdb::Status status = target_.write_unlogged(batch_);
  batch_.Clear();
  return status;
}

}  // namespace armazem::rocks
