// Appends frames to one file of the log.
//
// If each write is synced, it bypasses the kernel's cache, and so rewrites the last block. It also goes over zeros that are
// already on the disk, because a sync that makes a file longer must write the file's metadata, too.
//
// Thread rule: one thread at a time, but any thread may call `sync` meanwhile.
#pragma once

#include <rocksdb/file_system.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "adapters/rocksdb/log/frames.h"
#include "core/result.h"

namespace armazem::rocks {

// Its files for random writes are direct if the caller asks for that and the file system can do it.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_direct_writes(const std::shared_ptr<rocksdb::FileSystem>& base);

// Returns the head of a new file, which has a higher number than `after`.
[[nodiscard]] LogHead new_log_head(std::uint64_t after, std::uint64_t previous_id, Progress start);

class LogFileWriter {
 public:
  // When it succeeds, the file, its head and its name are durable.
  [[nodiscard]] static rocksdb::Status create(rocksdb::FileSystem& files, const std::string& directory,
                                              const LogHead& head, bool is_direct,
                                              std::shared_ptr<LogFileWriter>& made);

  // Fills in the size and the checksums. `write_out` reports a failure.
  void add(FrameHead frame, std::string_view body);
  // Gives all frames so far to the kernel. After a failure, the file must not be written again.
  [[nodiscard]] rocksdb::Status write_out();
  [[nodiscard]] rocksdb::Status sync() const { return file_->Sync({}, nullptr); }

  [[nodiscard]] const LogHead& head() const noexcept { return head_; }
  [[nodiscard]] const LogMark& end() const noexcept { return end_; }
  [[nodiscard]] bool has_frames() const noexcept { return end_.offset > LogHead::bytes; }
  [[nodiscard]] std::uint64_t file_bytes() const noexcept { return file_bytes_; }

  LogFileWriter(std::unique_ptr<rocksdb::FSRandomRWFile> file, const LogHead& head, bool is_direct);

 private:
  static constexpr std::size_t block_bytes = 4096;
  struct alignas(block_bytes) Buffer {
    std::array<char, std::size_t{1} << 20> bytes;
  };

  void append(std::string_view bytes);
  void write_buffer();
  void add_zeros();

  const std::unique_ptr<rocksdb::FSRandomRWFile> file_;
  const LogHead head_;
  const bool is_direct_;
  LogMark end_;
  const std::unique_ptr<Buffer> buffer_ = std::make_unique_for_overwrite<Buffer>();
  std::uint64_t buffer_at_ = 0;  // The buffer begins at this offset of the file.
  std::size_t buffered_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t file_bytes_ = 0;  // It includes the zeros.
  rocksdb::Status status_;
};

}  // namespace armazem::rocks
