#include "adapters/rocksdb/examination.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <rocksdb/version.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>

#include "adapters/common/tree_findings.h"
#include "adapters/rocksdb/collections_check.h"
#include "adapters/rocksdb/engine.h"
#include "io/socket.h"

namespace armazem {
namespace rocks {
namespace {

// File systems with a clock of their own, or with coarse times, may be a little ahead.
constexpr std::chrono::seconds file_time_lead_max{5};

std::string errno_as_text() { return std::generic_category().message(errno); }
std::string in_mebibytes(std::uint64_t bytes) { return std::to_string(bytes >> 20) + " MiB"; }

// The errors of a data directory end with what to do.
void report_directory_error(std::string_view check, const Error& error, Findings& findings) {
  const std::size_t end = error.message.rfind(". ");
  if (end == std::string::npos) return findings.problem(check, error.message, "Correct it, or choose another --data");
  findings.problem(check, error.message.substr(0, end), error.message.substr(end + 2));
}

void check_database(const RocksdbOptions& options, Findings& findings) {
  if (!is_in_use(options.path)) {
    const Result<bool> unfinished = prepare_directory(options);  // only reads, because a database exists
    if (unfinished) {
      return findings.ok("database", *unfinished ? "it is empty" : "its log is whole and its table files exist");
    }
    // Unless a server has started meanwhile.
    if (!is_in_use(options.path)) return report_directory_error("database", unfinished.error(), findings);
  }
  findings.note("database", "a running server uses it, so its log and its tables were not checked",
                "'armazem health' asks that server, and 'armazem backup' checks every record");
}

void check_files(const std::string& path, const TimeSource& time, Findings& findings) {
  struct stat directory{};
  if (::stat(path.c_str(), &directory) != 0) return;
  std::optional<std::string> forbidden;
  std::chrono::seconds newest{0};
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    struct stat file{};
    if (::stat(entry->path().c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
    newest = std::max(newest, std::chrono::seconds(file.st_mtime));
    const int needed = entry->path().filename() == "LOCK" ? R_OK | W_OK : R_OK;
    if (::access(entry->path().c_str(), needed) != 0 && errno != ENOENT) forbidden = entry->path().string();
  }
  if (forbidden) {
    findings.problem("permissions", "user id " + std::to_string(::geteuid()) + " may not use " + *forbidden,
                     "Give all files of the directory to the user of the server");
  } else if ((directory.st_mode & S_IXOTH) != 0) {
    findings.warning("permissions", "other users of this machine can enter the directory, and may read all values",
                     "Run chmod 700 on it");
  } else if (directory.st_uid != ::geteuid()) {
    findings.note("permissions", "the directory belongs to another user, id " + std::to_string(directory.st_uid),
                  "Run 'armazem doctor' as the user of the server to check its permissions");
  } else {
    findings.ok("permissions", "this user may use all files, and others cannot enter the directory");
  }

  const auto lead = newest - std::chrono::seconds(time.wall_ms() / 1000);
  if (lead <= file_time_lead_max) return findings.ok("clock", "no file is from the future");
  findings.warning("clock",
                   "the clock is " + std::to_string(lead.count()) +
                       " s behind the newest file, so values may expire at the wrong time",
                   "Correct the clock, and run a time service such as chrony");
}

void check_space(const struct statfs& disk, const RocksdbOptions& options, Findings& findings) {
  const std::uint64_t free = std::uint64_t{disk.f_bavail} * static_cast<std::uint64_t>(disk.f_frsize);
  const std::string found = in_mebibytes(free) + " are free; writes are refused below " +
                            in_mebibytes(options.reserve_bytes) + " (--store-reserve)";
  // The logs alone may take that much before they are flushed.
  if (free >= options.reserve_bytes + 4 * options.write_buffer_bytes) return findings.ok("space", found);
  findings.add(free < options.reserve_bytes ? Severity::problem : Severity::warning, "space", found,
               "Make room on that disk, or enlarge it");
}

void check_file_system(const struct statfs& disk, Findings& findings) {
  constexpr std::string_view check = "file-system";
  // From statfs(2); the headers of older kernels lack them.
  constexpr std::uint32_t cifs_magic = 0xFF53'4D42;
  constexpr std::uint32_t smb2_magic = 0xFE53'4D42;
  constexpr std::uint32_t fuse_magic = 0x6573'5546;
  switch (static_cast<std::uint32_t>(disk.f_type)) {
    case TMPFS_MAGIC:
    case RAMFS_MAGIC:
      return findings.problem(check, "it is in memory, so a restart of the machine loses all data",
                              "Put --data on a disk");
    case OVERLAYFS_SUPER_MAGIC:
      return findings.warning(check, "it is an overlay, which usually ends with its container",
                              "Put --data on a volume");
    case NFS_SUPER_MAGIC:
    case cifs_magic:
    case smb2_magic:
    case V9FS_MAGIC:
    case fuse_magic:
      return findings.warning(check, "it is shared or in user space, where locks and syncs may not hold",
                              "Put --data on a local disk or a block device");
    default: return findings.ok(check, "not in memory, not an overlay, and not NFS, SMB, 9P or FUSE");
  }
}

// On a file without a name, which no other process sees and no crash leaves behind.
void check_sync(const std::filesystem::path& directory, const TimeSource& time, Findings& findings) {
  const io::FileDescriptor file(::open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (!file.is_open()) return findings.note("fsync", "not tried: a file without a name: " + errno_as_text());
  const MonotonicTime begin = time.now();
  if (::write(file.get(), "x", 1) != 1 || ::fdatasync(file.get()) != 0) {
    return findings.problem("fsync", "a write with a sync failed: " + errno_as_text(),
                            "Check the disk's free space and quota, and the kernel's log");
  }
  const auto took = std::chrono::ceil<std::chrono::milliseconds>(time.now() - begin);
  findings.ok("fsync", "a write with a sync took " + std::to_string(took.count()) + " ms");
}

// The directory, or the one in which it would be created.
std::filesystem::path nearest_existing(const std::string& path) {
  std::error_code error;
  std::filesystem::path at = std::filesystem::absolute(path, error).lexically_normal();
  while (at.has_relative_path() && !std::filesystem::exists(at, error)) at = at.parent_path();
  return at;
}

}  // namespace
}  // namespace rocks

Findings examine_rocksdb(const RocksdbOptions& options, const TimeSource& time, std::chrono::milliseconds timeout) {
  Findings findings;
  findings.ok("version", "RocksDB " + rocksdb::GetRocksVersionAsString());
  const Result<bool> has_database = rocks::holds_database(options.path);
  if (!has_database) {
    rocks::report_directory_error("directory", has_database.error(), findings);
    return findings;
  }
  const std::filesystem::path existing = rocks::nearest_existing(options.path);
  std::error_code error;
  if (*has_database) {
    findings.ok("directory", existing.string());
    rocks::check_database(options, findings);
    if (findings.all.back().severity != Severity::problem) {
      const Deadline deadline = Deadline::after(time.now(), timeouts_for_collections * timeout);
      rocks::check_collections(options, time, deadline, findings);
    }
  } else if (std::filesystem::is_directory(existing, error) && ::access(existing.c_str(), W_OK | X_OK) == 0) {
    findings.note("directory", "'" + options.path + "' holds no database yet; 'armazem serve' creates one",
                  "If you expect data, correct --data");
  } else {
    findings.problem("directory", "'" + options.path + "' cannot be created in " + existing.string(),
                     "Create it for the user of the server, or choose another --data");
    return findings;
  }
  rocks::check_files(options.path, time, findings);
  if (struct statfs disk{}; ::statfs(existing.c_str(), &disk) == 0) {
    rocks::check_space(disk, options, findings);
    rocks::check_file_system(disk, findings);
  }
  rocks::check_sync(existing, time, findings);
  return findings;
}

Result<void> check_data_directory(const RocksdbOptions& options) {
  const Result<bool> prepared = rocks::prepare_directory(options);
  return prepared ? Result<void>() : fail(prepared.error());
}

bool is_in_use(const std::string& path) {
  const io::FileDescriptor file(::open((path + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct flock lock{};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  return file.is_open() && ::fcntl(file.get(), F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

}  // namespace armazem
