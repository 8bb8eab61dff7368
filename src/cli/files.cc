#include "cli/files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>
#include <utility>

#include "cli/gathered_parts.h"

namespace armazem::cli {
namespace {

constexpr unsigned gzip_buffer_bytes = 256 * 1024;
constexpr const char* origin_attribute = "user.armazem.export";
constexpr mode_t usual_mode = 0666;  // minus the umask
constexpr mode_t private_mode = 0600;
constexpr mode_t mode_bits = 0777;

std::unexpected<Error> cannot(std::string_view what, const std::string& name,
                              std::string_view why = std::strerror(errno)) {
  return fail(ErrorCode::invalid_argument, "cannot " + std::string(what) + " " + name + ": " + std::string(why));
}

std::string_view reason_of(const GzipFile& file) {
  int code = 0;
  const char* const text = gzerror(file.get(), &code);
  return code == Z_ERRNO ? std::strerror(errno) : text;
}

// /dev/stdout, for example, may be a file that the shell has opened and others have written to.
bool is_standard_output(const struct stat& file) noexcept {
  struct stat out{};
  return ::fstat(STDOUT_FILENO, &out) == 0 && out.st_dev == file.st_dev && out.st_ino == file.st_ino;
}

// The target of a symbolic link: the link stays, and its target is replaced.
std::string link_target(const std::string& path) {
  std::error_code ec;
  const std::filesystem::path found = std::filesystem::canonical(path, ec);
  return ec ? path : found.string();
}

}  // namespace

Result<std::unique_ptr<OutputFile>> OutputFile::open(const std::string& path, Kind kind, const std::string& origin) {
  const bool compressed = kind != Kind::value && path.ends_with(".gz");
  if (compressed && kind == Kind::resumed_export) {
    return fail(ErrorCode::invalid_argument,
                "a compressed export cannot be resumed; export without .gz and compress the file afterwards");
  }
  std::unique_ptr<OutputFile> output(new OutputFile(kind));
  output->name_ = path == "-" ? "standard output" : path;
  struct stat there{};
  const bool exists = path != "-" && ::stat(path.c_str(), &there) == 0;
  int& descriptor = output->descriptor_;
  if (path == "-" || (exists && is_standard_output(there))) {
    descriptor = ::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
  } else if (exists && !S_ISREG(there.st_mode)) {
    descriptor = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  } else {
    // Replacing a file needs permission for its directory only; a read-only file is refused all the same.
    if (exists && ::access(path.c_str(), W_OK) != 0) return cannot("write", path);
    output->path_ = exists ? link_target(path) : path;
    const std::string unique = kind == Kind::value ? "-" + std::to_string(std::random_device()()) : "";
    output->name_ = output->path_ + ".partial" + unique;
    const int how = kind == Kind::value ? O_EXCL : O_APPEND;
    const mode_t mode = exists ? there.st_mode & mode_bits : kind == Kind::value ? usual_mode : private_mode;
    descriptor = ::open(output->name_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | how, mode);
    // Restores what the umask removed. If that fails, fewer users may read the file, never more.
    if (exists && descriptor >= 0) (void)::fchmod(descriptor, mode);
  }
  if (descriptor < 0) return cannot("write", output->name_);
  output->file_.reset(gzdopen(descriptor, compressed ? "w6" : "wT"));
  gzbuffer(output->file_.get(), gzip_buffer_bytes);
  if (kind != Kind::value && !output->path_.empty()) {
    if (auto claimed = output->claim_partial(origin); !claimed) return fail(std::move(claimed.error()));
  }
  return output;
}

// Changes the file only when no other export has it.
Result<void> OutputFile::claim_partial(const std::string& origin) {
  lock_ = io::FileDescriptor(::fcntl(descriptor_, F_DUPFD_CLOEXEC, 0));
  const bool taken = ::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  // The other export may have ended just now, and what we opened is its complete file.
  struct stat opened{};
  struct stat named{};
  const bool renamed =
      ::fstat(descriptor_, &opened) != 0 || ::stat(name_.c_str(), &named) != 0 || opened.st_ino != named.st_ino;
  if (taken || renamed) return cannot("write", name_, "another export is writing it");
  if (kind_ == Kind::resumed_export && opened.st_size > 0) {
    std::string earlier(8192, '\0');
    const ssize_t size = ::fgetxattr(descriptor_, origin_attribute, earlier.data(), earlier.size());
    origin_is_known_ = size > 0;
    earlier.resize(origin_is_known_ ? static_cast<std::size_t>(size) : 0);
    if (!origin_is_known_ || earlier == origin) return cut_incomplete_end();
    return cannot("resume", name_, "it was begun with " + earlier + "; use the same, or leave out --resume");
  }
  if (::ftruncate(descriptor_, 0) != 0) return cannot("write", name_);
  if (::fsetxattr(descriptor_, origin_attribute, origin.data(), origin.size(), 0) != 0) {
    (void)::fremovexattr(descriptor_, origin_attribute);
  }
  return {};
}

// Removes an incomplete last line or collection, and an end line, because more entries follow.
Result<void> OutputFile::cut_incomplete_end() {
  std::ifstream file(name_, std::ios::binary);
  off_t complete = 0;
  off_t read = 0;
  for (std::string line; std::getline(file, line) && !file.eof() && !is_end_line(line);) {
    read += static_cast<off_t>(line.size()) + 1;
    if (is_unfinished_part(line)) continue;
    complete = read;
    if (entries_++ == 0) first_entry_ = line;
    last_entry_ = std::move(line);
  }
  if (::truncate(name_.c_str(), complete) == 0) return {};
  return cannot("cut", name_);
}

OutputFile::~OutputFile() {
  const bool temporary = kind_ == Kind::value && !path_.empty() && descriptor_ >= 0;
  if (temporary && !complete_) ::unlink(name_.c_str());
}

Result<void> OutputFile::write(std::string_view bytes) {
  if (bytes.empty() || gzfwrite(bytes.data(), 1, bytes.size(), file_.get()) == bytes.size()) return {};
  return cannot("write", name_, reason_of(file_));
}

Result<void> OutputFile::complete() {
  const bool replaces = !path_.empty();
  if (gzflush(file_.get(), Z_FINISH) != Z_OK) return cannot("write", name_, reason_of(file_));
  if (replaces && kind_ != Kind::value && ::fsync(descriptor_) != 0) return cannot("write", name_);
  // Some file systems report a full disk only here.
  if (gzclose(file_.release()) != Z_OK) return cannot("write", name_);
  if (replaces && std::rename(name_.c_str(), path_.c_str()) != 0) return cannot("complete", path_);
  if (lock_.is_open()) (void)::fremovexattr(lock_.get(), origin_attribute);
  complete_ = true;
  return {};
}

bool is_end_line(std::string_view line) noexcept { return line.starts_with("{\"end\":"); }

}  // namespace armazem::cli
