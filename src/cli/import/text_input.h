// A file or pipe as UTF-8, line by line: compressed or not, in any encoding, with any line ends.
//
// Thread rule: one thread at a time. Calls may block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/files.h"
#include "cli/spool.h"
#include "core/limits.h"
#include "core/result.h"
#include "io/saved_text.h"

namespace armazem::cli {

// No server takes a larger batch, so a larger line or entry could never be stored.
inline constexpr std::size_t entry_bytes_max = 2 * limits::value_bytes_max;
[[nodiscard]] std::unexpected<Error> entry_too_large(std::uint64_t line);
[[nodiscard]] std::unexpected<Error> wrong_in_line(std::uint64_t line, std::string_view why);

class TextInput {
 public:
  // "-": standard input. A byte order mark names the encoding, else `encoding` does. Without either it is UTF-8,
  // and its bytes are passed on unchecked. With `keeps_pipe`, a pipe is copied while it is read, so it can be rewound.
  static Result<std::unique_ptr<TextInput>> open(const std::string& path, const std::string& encoding,
                                                 bool keeps_pipe = false);

  // The beginning, to recognise the format by. Valid until the first piece or line is taken.
  [[nodiscard]] std::string_view head() const noexcept { return buffer_; }

  // A dump of Redis is no text, so its bytes stay as they are.
  [[nodiscard]] bool is_dump() const noexcept { return is_dump_; }
  // Returns some bytes without regard to lines, and none at the end. They are valid until the next call.
  Result<std::string_view> next_bytes();
  // Up to and with the next line end, or less; empty at the end. Valid until the next call.
  Result<std::string_view> next_piece();
  // Without its line end; nullopt at the end. Valid until the next call.
  Result<std::optional<std::string_view>> next_line();
  // Of the last piece or line: its number from 1, and its line end, which the last line may lack.
  [[nodiscard]] std::uint64_t line() const noexcept { return line_; }
  [[nodiscard]] std::string_view line_end() const noexcept { return line_end_; }

  // A pipe can be rewound once, and only with `keeps_pipe`.
  [[nodiscard]] bool can_rewind() const noexcept { return size_ != 0 || copy_; }
  Result<void> rewind();
  // The part of the file that has been read, from 0 to 1; negative if unknown.
  [[nodiscard]] double progress() const;

 private:
  explicit TextInput(std::string encoding) : encoding_(std::move(encoding)) {}
  Result<void> begin();
  Result<void> read_bytes();
  Result<void> read_file();
  Result<void> decode_bytes();
  Result<void> fill();

  const std::string encoding_;
  GzipFile file_;
  std::uint64_t size_ = 0;  // as stored; 0: unknown, or not a regular file
  bool ended_ = false;
  bool is_dump_ = false;
  std::string bytes_;  // read, but not decoded yet
  std::optional<io::TextDecoder> decoder_;
  std::optional<Spool> copy_;  // of a pipe
  bool reads_copy_ = false;
  std::string buffer_;
  std::size_t taken_ = 0;  // of the buffer
  std::string long_line_;
  std::uint64_t line_ = 0;
  std::string_view line_end_;
};

// Fails if the head shows that the file is text, but not in the encoding in which it is read.
[[nodiscard]] Result<void> check_encoding(std::string_view head);

// The first lines of a head, without their line ends.
[[nodiscard]] std::vector<std::string_view> first_lines(std::string_view head);

}  // namespace armazem::cli
