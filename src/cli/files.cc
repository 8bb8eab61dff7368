#include "cli/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>
#include <utility>

#include "cli/answer_formats.h"

namespace armazem::cli {
namespace {

constexpr unsigned gzip_buffer_bytes = 256 * 1024;
constexpr unsigned read_piece_bytes = 64 * 1024;
constexpr std::size_t file_line_bytes_max = std::size_t{512} << 20;
constexpr mode_t usual_mode = 0666;  // minus the umask
constexpr mode_t private_mode = 0600;
constexpr mode_t mode_bits = 0777;

tl::unexpected<Error> cannot(std::string_view what, const std::string& name,
                             std::string_view why = std::strerror(errno)) {
  return fail(ErrorCode::invalid_argument, "cannot " + std::string(what) + " " + name + ": " + std::string(why));
}

std::string_view reason_of(const GzipFile& file) {
  int code = 0;
  const char* const text = gzerror(file.get(), &code);
  return code == Z_ERRNO ? std::strerror(errno) : text;
}

std::string end_line(std::uint64_t entries) { return "{\"end\":true,\"entries\":" + std::to_string(entries) + "}"; }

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

Result<std::unique_ptr<OutputFile>> OutputFile::open(const std::string& path, Kind kind) {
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
    const int how = kind == Kind::value ? O_EXCL : kind == Kind::new_export ? O_TRUNC : O_APPEND;
    const mode_t mode = exists ? there.st_mode & mode_bits : kind == Kind::value ? usual_mode : private_mode;
    descriptor = ::open(output->name_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | how, mode);
    // Restores what the umask removed. If that fails, fewer users may read the file, never more.
    if (exists && descriptor >= 0) (void)::fchmod(descriptor, mode);
  }
  if (descriptor < 0) return cannot("write", output->name_);
  output->file_.reset(gzdopen(descriptor, compressed ? "w6" : "wT"));
  gzbuffer(output->file_.get(), gzip_buffer_bytes);
  if (kind == Kind::resumed_export && !output->path_.empty()) {
    if (auto found = output->cut_incomplete_end(); !found) return fail(std::move(found.error()));
  }
  return output;
}

// Removes an incomplete last line, and an end line, because more entries follow.
Result<void> OutputFile::cut_incomplete_end() {
  std::ifstream file(name_, std::ios::binary);
  off_t complete = 0;
  for (std::string line; std::getline(file, line) && !file.eof() && !is_end_line(line);) {
    complete += static_cast<off_t>(line.size()) + 1;
    last_entry_ = std::move(line);
    ++entries_;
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

Result<void> OutputFile::write_entry(std::string_view line) {
  ++entries_;
  if (auto written = write(line); !written) return written;
  return write("\n");
}

Result<void> OutputFile::complete() {
  const bool replaces = !path_.empty();
  if (kind_ != Kind::value) {
    if (auto written = write(end_line(entries_) + "\n"); !written) return written;
  }
  if (gzflush(file_.get(), Z_FINISH) != Z_OK) return cannot("write", name_, reason_of(file_));
  if (replaces && kind_ != Kind::value && ::fsync(descriptor_) != 0) return cannot("write", name_);
  // Some file systems report a full disk only here.
  if (gzclose(file_.release()) != Z_OK) return cannot("write", name_);
  if (replaces && std::rename(name_.c_str(), path_.c_str()) != 0) return cannot("complete", path_);
  complete_ = true;
  return {};
}

bool is_end_line(std::string_view line) noexcept { return line.starts_with("{\"end\":"); }

Result<LineReader> LineReader::open(const std::string& path) {
  LineReader reader;
  reader.path_ = path == "-" ? "standard input" : path;
  reader.file_.reset(path == "-" ? gzdopen(::dup(STDIN_FILENO), "r") : gzopen(path.c_str(), "r"));
  if (!reader.file_) return cannot("read", reader.path_);
  gzbuffer(reader.file_.get(), read_piece_bytes / 2);  // then zlib puts a piece straight into our buffer
  struct stat about{};
  const int found = path == "-" ? ::fstat(STDIN_FILENO, &about) : ::stat(path.c_str(), &about);
  if (found == 0 && S_ISREG(about.st_mode)) reader.size_ = static_cast<std::uint64_t>(about.st_size);
  return reader;
}

// Not with gzgets, which cannot tell a zero byte in a damaged file from the end of its text.
Result<std::optional<std::string_view>> LineReader::next() {
  std::size_t end = buffer_.find('\n', taken_);
  while (end == buffer_.npos) {
    const std::size_t kept = buffer_.erase(0, std::exchange(taken_, 0)).size();
    if (kept > file_line_bytes_max) return cannot("read", path_, "a line is longer than 512 MiB");
    buffer_.resize(kept + read_piece_bytes);
    const int count = gzread(file_.get(), &buffer_[kept], read_piece_bytes);
    buffer_.resize(kept + static_cast<std::size_t>(std::max(count, 0)));
    if (count <= 0) {
      char none[2];
      gzgets(file_.get(), none, sizeof none);  // gzread misses a cut that is exactly at the end of zlib's buffer
      int code = 0;
      gzerror(file_.get(), &code);
      if (code != Z_OK) return cannot("read", path_, reason_of(file_));
      if (kept == 0) return std::optional<std::string_view>();
      buffer_.push_back('\n');  // the last line has none
    }
    end = buffer_.find('\n', kept);
  }
  const std::string_view line = std::string_view(buffer_).substr(taken_, end - taken_);
  taken_ = end + 1;
  if (!line.empty()) {
    complete_ = is_end_line(line) && line == end_line(entries_);
    entries_ = is_end_line(line) ? 0 : entries_ + 1;
    note_origin(line);
  }
  return std::optional(line);
}

void LineReader::note_origin(std::string_view line) {
  if (origin_ == Origin::with_end_lines) return;
  const auto members = split_members(line);
  if (is_end_line(line) || (members && find_member(*members, "written_at"))) {
    origin_ = Origin::with_end_lines;
  } else if (members && find_member(*members, "key") && find_member(*members, "version")) {
    origin_ = Origin::before_end_lines;
  }
}

double LineReader::progress() const {
  if (size_ == 0) return -1;
  return std::min(1.0, static_cast<double>(gzoffset(file_.get())) / static_cast<double>(size_));
}

}  // namespace armazem::cli
