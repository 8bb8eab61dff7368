// The bytes of a file of any size, for the readers of this folder. It does no I/O itself.
//
// Like ByteReader, it remembers the first error and returns nothing afterwards, so that callers check once for each
// part. Its buffer grows only with bytes that have arrived, so a false length takes no memory of its own.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/result.h"

namespace armazem::redis_files {

class FileInput {
 public:
  // It returns the next bytes, which stay valid until its next call, and none at the end.
  using Source = std::function<Result<std::string_view>()>;

  explicit FileInput(Source source) noexcept : source_(std::move(source)) {}
  // The bytes must outlive the input.
  [[nodiscard]] static FileInput of_bytes(std::string_view bytes);

  // The bytes that these two return are valid until the next call. Only `peek` returns fewer at the end of the file.
  [[nodiscard]] std::string_view peek(std::size_t count);
  std::string_view take(std::size_t count);
  std::uint8_t byte();
  void skip(std::uint64_t count);

  [[nodiscard]] bool is_at_end() { return peek(1).empty(); }
  [[nodiscard]] std::uint64_t offset() const noexcept { return dropped_ + taken_; }
  // Returns the checksum of all bytes that were taken.
  [[nodiscard]] std::uint64_t checksum() const noexcept;

  // Notes an error at the present offset.
  void refuse(std::string_view why, ErrorCode code = ErrorCode::data_damaged);
  [[nodiscard]] bool ok() const noexcept { return !error_; }
  [[nodiscard]] Result<void> status() const { return error_ ? fail(*error_) : Result<void>(); }
  // Returns whether the error is that the file ends too early.
  [[nodiscard]] bool is_cut() const noexcept { return is_cut_; }

 private:
  void fill(std::size_t count);

  Source source_;
  std::string buffer_;
  std::size_t taken_ = 0;
  std::uint64_t dropped_ = 0;  // This many bytes came before the buffer.
  std::uint64_t dropped_checksum_ = 0;
  std::optional<Error> error_;
  bool is_cut_ = false;
};

}  // namespace armazem::redis_files
