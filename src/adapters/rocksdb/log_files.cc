#include "adapters/rocksdb/log_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "adapters/rocksdb/log_checker.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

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

class CheckedLogs final : public rocksdb::FileSystemWrapper {
 public:
  explicit CheckedLogs(const std::shared_ptr<rocksdb::FileSystem>& base) : FileSystemWrapper(base) {}
  [[nodiscard]] const char* Name() const override { return "CheckedLogs"; }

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

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_checked_logs(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<CheckedLogs>(base);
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
