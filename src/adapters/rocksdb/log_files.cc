#include "adapters/rocksdb/log_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "adapters/rocksdb/log_checker.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

// Zeros cost as much as content. Before larger writes, that is more than the sync saves.
constexpr std::size_t padded_write_bytes_max = std::size_t{32} << 10;
// A log gets as many zeros as it has content, within these bounds. The write that adds them waits for them.
constexpr std::uint64_t padding_bytes_min = std::uint64_t{32} << 10;
constexpr std::uint64_t padding_bytes_max = std::uint64_t{512} << 10;
// The kernel caches a file in pieces as large as the writes that made them, and a sync walks through a whole piece.
constexpr std::size_t zeros_at_once = std::size_t{16} << 10;

rocksdb::IOStatus log_error(const std::string& doing, const std::string& name) {
  if (errno == ENOENT) return rocksdb::IOStatus::PathNotFound(doing + " " + name, std::strerror(ENOENT));
  return rocksdb::IOStatus::IOError(doing + " " + name, std::strerror(errno));
}

// Whether a later log is not empty.
bool has_successor(rocksdb::FileSystem& files, const std::string& log) {
  const std::filesystem::path directory = std::filesystem::path(log).parent_path();
  std::vector<std::string> names;
  if (!files.GetChildren(directory, {}, &names, nullptr).ok()) return false;
  return std::ranges::any_of(names, [&](const std::string& name) {
    std::uint64_t bytes = 0;
    return log_number(name) > log_number(log) && files.GetFileSize(directory / name, {}, &bytes, nullptr).ok() &&
           bytes > 0;
  });
}

class PaddedLog final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // `same`: another descriptor of `log`, which is empty.
  PaddedLog(std::unique_ptr<rocksdb::FSWritableFile> log, io::FileDescriptor same)
      : FSWritableFileOwnerWrapper(std::move(log)), file_(std::move(same)) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->Append(data, options, debug);
    if (!status.ok()) {
      failed_ = true;
      return status;
    }
    content_bytes_ += data.size();
    if (content_bytes_ >= file_bytes_ && data.size() <= padded_write_bytes_max && !failed_) pad();
    return status;
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*unused*/, rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

  rocksdb::IOStatus Close(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    // If this fails, the zeros stay, as after a crash.
    if (!failed_) std::ignore = ::ftruncate(file_.get(), static_cast<off_t>(content_bytes_));
    return target()->Close(options, debug);
  }

 private:
  // Without room for zeros, the log is only slower.
  void pad() {
    static constexpr std::array<char, zeros_at_once> zeros{};
    file_bytes_ = content_bytes_;
    const std::uint64_t wanted = content_bytes_ + std::clamp(content_bytes_, padding_bytes_min, padding_bytes_max);
    while (file_bytes_ < wanted) {
      const std::size_t count = zeros.size() - file_bytes_ % zeros.size();
      const ssize_t written = ::pwrite(file_.get(), zeros.data(), count, static_cast<off_t>(file_bytes_));
      if (written <= 0) return;
      file_bytes_ += static_cast<std::uint64_t>(written);
    }
  }

  const io::FileDescriptor file_;
  std::uint64_t content_bytes_ = 0;
  std::uint64_t file_bytes_ = 0;
  bool failed_ = false;  // so `content_bytes_` may be too low
};

// Ends where the content ends. If a server still writes the log, a later read goes on from there.
class LogContent final : public rocksdb::FSSequentialFile {
 public:
  LogContent(rocksdb::FileSystem& files, io::FileDescriptor file, std::string name)
      : files_(files), file_(std::move(file)), name_(std::move(name)) {}

  rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& /*options*/, rocksdb::Slice* result, char* buffer,
                         rocksdb::IODebugContext* /*debug*/) override {
    *result = rocksdb::Slice();
    const Result<std::uint64_t> end = checker_.check_until(position_ + size);
    if (!end) {
      const bool damaged = end.error().code == ErrorCode::data_damaged;
      return damaged ? rocksdb::IOStatus::Corruption(name_, end.error().message)
                     : rocksdb::IOStatus::IOError(name_, end.error().message);
    }
    const std::size_t wanted = std::min<std::uint64_t>(size, *end - std::min(*end, position_));
    const Result<std::size_t> count = read_at(file_.get(), position_, {buffer, wanted});
    if (!count) return rocksdb::IOStatus::IOError(name_, count.error().message);
    position_ += *count;
    *result = rocksdb::Slice(buffer, *count);
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Skip(std::uint64_t bytes) override {
    position_ += bytes;
    return rocksdb::IOStatus::OK();
  }

 private:
  rocksdb::FileSystem& files_;
  const io::FileDescriptor file_;
  const std::string name_;
  LogChecker checker_{file_.get(), [this] { return has_successor(files_, name_); }};
  std::uint64_t position_ = 0;
};

class PaddedLogs final : public rocksdb::FileSystemWrapper {
 public:
  explicit PaddedLogs(const std::shared_ptr<rocksdb::FileSystem>& base) : FileSystemWrapper(base) {}
  [[nodiscard]] const char* Name() const override { return "PaddedLogs"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (!status.ok() || !name.ends_with(".log")) return status;
    io::FileDescriptor same(::open(name.c_str(), O_WRONLY | O_CLOEXEC));
    if (same.is_open()) *file = std::make_unique<PaddedLog>(std::move(*file), std::move(same));
    return status;
  }

  rocksdb::IOStatus NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    if (!name.ends_with(".log")) return target()->NewSequentialFile(name, options, file, debug);
    io::FileDescriptor opened(::open(name.c_str(), O_RDONLY | O_CLOEXEC));
    if (!opened.is_open()) return log_error("opening", name);
    *file = log_content(*this, std::move(opened), name);
    return rocksdb::IOStatus::OK();
  }
};

class KeptLogs final : public rocksdb::FileSystemWrapper {
 public:
  explicit KeptLogs(const std::shared_ptr<rocksdb::FileSystem>& base) : FileSystemWrapper(base) {}
  [[nodiscard]] const char* Name() const override { return "KeptLogs"; }

  // If the move fails, the reader notices that batches are missing.
  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    const std::filesystem::path log(name);
    const std::filesystem::path folder = log.parent_path() / unread_folder;
    const bool is_moved = log_number(name) != 0 && target()->CreateDirIfMissing(folder, options, debug).ok() &&
                          target()->RenameFile(name, folder / log.filename(), options, debug).ok();
    return is_moved ? rocksdb::IOStatus::OK() : target()->DeleteFile(name, options, debug);
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_kept_logs(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<KeptLogs>(base);
}

std::shared_ptr<rocksdb::FileSystem> with_padded_logs(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<PaddedLogs>(base);
}

std::unique_ptr<rocksdb::FSSequentialFile> log_content(rocksdb::FileSystem& files, io::FileDescriptor log,
                                                       std::string path) {
  return std::make_unique<LogContent>(files, std::move(log), std::move(path));
}

std::uint64_t log_number(const std::string& path) {
  const std::filesystem::path file(path);
  return file.extension() == ".log" ? parse_digits<std::uint64_t>(file.stem().string()).value_or(0) : 0;
}

}  // namespace armazem::rocks
