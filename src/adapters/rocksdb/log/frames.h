// The form of the store's log: numbered files, each with a head and then frames (docs/internals/formats.md#the-log).
//
// A batch is any number of frames with changes, and then one frame with its operations, which commits it. So a watch reads
// only small frames, however large the batch is.
//
// Thread rule: a reader belongs to one thread. Another thread or process may append to its file meanwhile.
#pragma once

#include <rocksdb/file_system.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"
#include "ports/changes.h"

namespace armazem::rocks {

// How far the log has come.
struct Progress {
  std::uint64_t position = 0;  // It counts the batches.
  LogPoint change;  // This is the last change for watches.

  friend bool operator==(const Progress&, const Progress&) = default;
};

inline constexpr std::string_view log_suffix = ".wal";
// Returns 0 if the name is not that of a log file.
[[nodiscard]] std::uint64_t number_of_log(std::string_view name) noexcept;
[[nodiscard]] std::string name_of_log(std::uint64_t number);

struct LogHead {
  static constexpr std::size_t bytes = 64;

  std::uint64_t number = 0;
  std::uint64_t id = 0;  // It is random, and part of each frame's checksum. So no value can pass for a frame.
  std::uint64_t opening =
      0;  // It is the id of the first file since the database was opened, or 0 for migrated changes.
  std::uint64_t previous_id = 0;  // It names the last earlier file that has frames.
  Progress start;

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static std::optional<LogHead> decode(std::string_view text) noexcept;
  friend bool operator==(const LogHead&, const LogHead&) = default;
};

// It is stored as it is in memory.
struct FrameHead {
  std::uint32_t checksum = 0;  // It covers the other fields, the file's id and the frame's offset.
  std::uint32_t body_checksum = 0;
  std::uint32_t body_bytes = 0;
  std::uint32_t changes = 0;  // It is 0 in the frame with the operations.
  std::uint32_t last_check = 0;  // This is LogPoint::check of the last change.
  std::uint32_t unsynced = 0;  // This many earlier batches were not yet synced when it was written.
  std::uint64_t position = 0;  // The log has this position after the frame's batch.

  [[nodiscard]] std::uint32_t checksum_at(std::uint64_t file_id, std::uint64_t offset) const noexcept;
  [[nodiscard]] Progress advance(Progress before) const noexcept {
    if (changes == 0) return {position, before.change};
    return {before.position, {before.change.position + changes, last_check}};
  }
};
static_assert(sizeof(FrameHead) == 32);

// The place between two frames.
struct LogMark {
  std::uint64_t offset = LogHead::bytes;
  Progress progress;
};

// Returns whether these bytes, which begin at this offset of a file, have only zeros in one of their sectors.
[[nodiscard]] bool has_empty_sector(std::string_view bytes, std::uint64_t offset) noexcept;

// Returns nullopt if the file is missing or has no valid head.
[[nodiscard]] Result<std::optional<LogHead>> read_log_head(rocksdb::FileSystem& files, const std::string& directory,
                                                           std::uint64_t number);

// The frames of one batch.
struct LoggedBatch {
  std::string changes;
  std::string operations;
};

class FrameReader {
 public:
  // Returns nullopt if the file is missing.
  [[nodiscard]] static Result<std::optional<FrameReader>> open(rocksdb::FileSystem& files, const std::string& directory,
                                                               const LogHead& head, LogMark from);

  [[nodiscard]] const LogMark& mark() const noexcept { return mark_; }
  // Returns nullopt if no frame of the next batch begins here.
  [[nodiscard]] Result<std::optional<FrameHead>> next_head();
  // Appends the body of that frame. Returns false if it is incomplete or damaged.
  [[nodiscard]] Result<bool> append_body(const FrameHead& head, std::string& out);
  void pass(const FrameHead& head) noexcept {
    mark_ = {mark_.offset + sizeof head + head.body_bytes, head.advance(mark_.progress)};
  }
  // Returns false if the batch is not whole. The mark is then at its first frame that fails.
  [[nodiscard]] Result<bool> next_batch(LoggedBatch& batch);

  // After `next_batch` has returned false, it tells the end of the log from damage. A frame is unfinished if it is cut off
  // or lacks a sector, and no later frame says that it had been synced.
  [[nodiscard]] Result<bool> is_unfinished();
  // Goes back, and reads the file anew from there.
  void rewind(LogMark to) noexcept {
    mark_ = to;
    buffer_.clear();
  }

 private:
  FrameReader(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::uint64_t id, LogMark from) noexcept
      : file_(std::move(file)), id_(id), mark_(from) {}

  // The result is shorter at the end of the file, and valid until the next call.
  [[nodiscard]] Result<std::string_view> bytes_at(std::uint64_t offset, std::size_t size);
  [[nodiscard]] std::optional<FrameHead> head_in(std::string_view bytes, std::uint64_t offset) const noexcept;
  [[nodiscard]] Result<bool> was_synced();

  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  std::uint64_t id_;
  LogMark mark_;
  std::string buffer_;
  std::uint64_t buffer_at_ = 0;
};

}  // namespace armazem::rocks
