#include "app/process_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

#include "io/file.h"
#include "io/log.h"

namespace armazem {
namespace {

// Monitors and log collectors run as other users, and can read the files that Redis creates.
Result<io::File> open_readable(const std::filesystem::path& path, int flags) {
  constexpr mode_t readable = 0644;
  Result<io::File> file = io::File::open(path, flags | O_CREAT | O_EXCL);
  if (!file) return io::File::open(path, flags | O_CREAT);
  ::fchmod(file->descriptor(), readable);
  return file;
}

bool is_standard_error(const std::filesystem::path& path) noexcept {
  struct stat named{};
  struct stat present{};
  return ::stat(path.c_str(), &named) == 0 && ::fstat(STDERR_FILENO, &present) == 0 && named.st_dev == present.st_dev &&
         named.st_ino == present.st_ino;
}

}  // namespace

Result<void> log_to_file(const std::filesystem::path& path) {
  if (path.empty() || is_standard_error(path)) return {};
  const Result<io::File> file = open_readable(path, O_WRONLY | O_APPEND);
  if (!file) return fail(Error(file.error()).with_context("logfile"));
  if (::dup2(file->descriptor(), STDERR_FILENO) >= 0) return {};
  return io::file_result({errno, std::generic_category()}, "log to", path);
}

PidFile::PidFile(std::filesystem::path path) {
  if (path.empty()) return;
  const Result<io::File> file = open_readable(path, O_WRONLY | O_TRUNC);
  const Result<void> written = file ? file->write(std::to_string(::getpid()) + "\n") : fail(file.error());
  if (!written) {
    log::warn("the pidfile was not written", {{"reason", written.error().message}});
  } else if (std::error_code unknown; std::filesystem::is_regular_file(path, unknown)) {
    path_ = std::move(path);
  }
}

PidFile::~PidFile() {
  if (!path_.empty()) ::unlink(path_.c_str());
}

}  // namespace armazem
