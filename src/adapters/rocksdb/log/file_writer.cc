#include "adapters/rocksdb/log/file_writer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <limits>
#include <random>
#include <utility>

#include "adapters/common/crc32c.h"
#include "core/assert.h"
#include "io/socket.h"

namespace armazem::rocks {
namespace {

// Zeros cost as much as content. Before larger writes, that is more than the sync saves.
constexpr std::size_t padded_write_bytes_max = std::size_t{32} << 10;
// A file gets as many zeros as it has content, within these bounds. The write that adds them waits for them.
constexpr std::uint64_t padding_bytes_min = std::uint64_t{32} << 10;
constexpr std::uint64_t padding_bytes_max = std::uint64_t{512} << 10;

rocksdb::IOStatus error_of_file(const std::string& doing, const std::string& name) {
  const char* const reason = std::strerror(errno);
  if (errno == ENOSPC || errno == EDQUOT) return rocksdb::IOStatus::NoSpace(doing + " " + name, reason);
  return rocksdb::IOStatus::IOError(doing + " " + name, reason);
}

class DirectFile final : public rocksdb::FSRandomRWFile {
 public:
  DirectFile(io::FileDescriptor file, std::string name, bool is_direct)
      : file_(std::move(file)), name_(std::move(name)), is_direct_(is_direct && set_flags(O_DIRECT)) {}

  rocksdb::IOStatus Write(std::uint64_t offset, const rocksdb::Slice& data, const rocksdb::IOOptions& /*options*/,
                          rocksdb::IODebugContext* /*debug*/) override {
    for (std::size_t done = 0; done < data.size();) {
      const auto at = static_cast<off_t>(offset + done);
      const ssize_t count = ::pwrite(file_.get(), data.data() + done, data.size() - done, at);
      if (count >= 0) {
        done += static_cast<std::size_t>(count);
      } else if (errno == EINVAL && std::exchange(is_direct_, false)) {
        set_flags(0);  // The disk has larger blocks than ours.
      } else if (errno != EINTR) {
        return error_of_file("writing", name_);
      }
    }
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& /*options*/, rocksdb::IODebugContext* /*debug*/) override {
    return ::fdatasync(file_.get()) == 0 ? rocksdb::IOStatus::OK() : error_of_file("syncing", name_);
  }
  rocksdb::IOStatus Read(std::uint64_t /*offset*/, std::size_t /*size*/, const rocksdb::IOOptions& /*options*/,
                         rocksdb::Slice* /*result*/, char* /*buffer*/,
                         rocksdb::IODebugContext* /*debug*/) const override {
    return rocksdb::IOStatus::NotSupported();
  }
  rocksdb::IOStatus Flush(const rocksdb::IOOptions& /*options*/, rocksdb::IODebugContext* /*debug*/) override {
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Close(const rocksdb::IOOptions& /*options*/, rocksdb::IODebugContext* /*debug*/) override {
    return rocksdb::IOStatus::OK();
  }

 private:
  bool set_flags(int flags) noexcept { return ::fcntl(file_.get(), F_SETFL, flags) == 0; }

  const io::FileDescriptor file_;
  const std::string name_;
  bool is_direct_;
};

class DirectFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  [[nodiscard]] const char* Name() const override { return "DirectFiles"; }

  rocksdb::IOStatus NewRandomRWFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSRandomRWFile>* file,
                                    rocksdb::IODebugContext* /*debug*/) override {
    io::FileDescriptor opened(::open(name.c_str(), O_WRONLY | O_CLOEXEC));
    if (!opened.is_open()) return error_of_file("opening", name);
    *file = std::make_unique<DirectFile>(std::move(opened), name, options.use_direct_writes);
    return rocksdb::IOStatus::OK();
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_direct_writes(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<DirectFiles>(base);
}

// The numbers follow the clock, so that two copies of a directory rarely give one name to different files.
LogHead new_log_head(std::uint64_t after, std::uint64_t previous_id, Progress start) {
  const auto now = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  std::random_device device;
  const std::uint64_t id = std::uniform_int_distribution<std::uint64_t>(1)(device);
  return {std::max(after + 1, static_cast<std::uint64_t>(now)), id, id, previous_id, start};
}

LogFileWriter::LogFileWriter(std::unique_ptr<rocksdb::FSRandomRWFile> file, const LogHead& head, bool is_direct)
    : file_(std::move(file)), head_(head), is_direct_(is_direct), end_{LogHead::bytes, head.start} {}

rocksdb::Status LogFileWriter::create(rocksdb::FileSystem& files, const std::string& directory, const LogHead& head,
                                      bool is_direct, std::shared_ptr<LogFileWriter>& made) {
  const std::string path = directory + "/" + name_of_log(head.number);
  std::unique_ptr<rocksdb::FSWritableFile> empty;
  rocksdb::Status status = files.NewWritableFile(path, {}, &empty, nullptr);
  if (status.ok()) status = empty->Close({}, nullptr);
  rocksdb::FileOptions options;
  options.use_direct_writes = is_direct;
  std::unique_ptr<rocksdb::FSRandomRWFile> file;
  if (status.ok()) status = files.NewRandomRWFile(path, options, &file, nullptr);
  if (!status.ok()) return status;

  auto writer = std::make_shared<LogFileWriter>(std::move(file), head, is_direct);
  writer->append(head.encode());
  status = writer->write_out();
  if (status.ok()) status = writer->sync();
  std::unique_ptr<rocksdb::FSDirectory> folder;
  if (status.ok()) status = files.NewDirectory(directory, {}, &folder, nullptr);
  if (status.ok()) status = folder->Fsync({}, nullptr);
  if (status.ok()) made = std::move(writer);
  return status;
}

void LogFileWriter::add(FrameHead frame, std::string_view body) {
  ARMAZEM_ASSERT(body.size() <= std::numeric_limits<std::uint32_t>::max());
  frame.body_bytes = static_cast<std::uint32_t>(body.size());
  frame.body_checksum = extend_crc32c(0, body);
  frame.checksum = frame.checksum_at(head_.id, end_.offset);
  append({reinterpret_cast<const char*>(&frame), sizeof frame});
  append(body);
  end_ = {end_.offset + sizeof frame + body.size(), frame.advance(end_.progress)};
}

void LogFileWriter::append(std::string_view bytes) {
  while (!bytes.empty()) {
    if (buffered_ == buffer_->bytes.size()) write_buffer();
    const std::size_t count = bytes.copy(&buffer_->bytes[buffered_], buffer_->bytes.size() - buffered_);
    bytes.remove_prefix(count);
    buffered_ += count;
  }
}

// The buffer keeps the last block if that is not full.
void LogFileWriter::write_buffer() {
  char* const bytes = buffer_->bytes.data();
  const std::size_t rest = buffered_ % block_bytes;
  const std::size_t first = is_direct_ ? 0 : written_ - buffer_at_;
  const std::size_t end = is_direct_ && rest != 0 ? buffered_ - rest + block_bytes : buffered_;
  std::memset(bytes + buffered_, 0, end - buffered_);
  if (status_.ok()) status_ = file_->Write(buffer_at_ + first, {bytes + first, end - first}, {}, nullptr);
  written_ = buffer_at_ + buffered_;
  file_bytes_ = std::max(file_bytes_, buffer_at_ + end);
  std::memmove(bytes, bytes + buffered_ - rest, rest);
  buffer_at_ += buffered_ - rest;
  buffered_ = rest;
}

rocksdb::Status LogFileWriter::write_out() {
  const std::uint64_t file_bytes_before = file_bytes_;
  const bool is_small = buffer_at_ + buffered_ - written_ <= padded_write_bytes_max;
  write_buffer();
  if (status_.ok() && is_direct_ && is_small && file_bytes_ > file_bytes_before) add_zeros();
  return status_;
}

// Without room for zeros, the log is only slower.
void LogFileWriter::add_zeros() {
  const std::size_t count = std::clamp(file_bytes_, padding_bytes_min, padding_bytes_max);
  char* const zeros = &buffer_->bytes[block_bytes];
  std::memset(zeros, 0, count);
  if (file_->Write(file_bytes_, {zeros, count}, {}, nullptr).ok()) file_bytes_ += count;
}

}  // namespace armazem::rocks
