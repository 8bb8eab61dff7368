// Files that client commands write and read: values, and exports as lines of JSON, compressed by gzip or not.
#pragma once

#include <zlib.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::cli {

struct CloseGzip {
  void operator()(gzFile file) const noexcept { gzclose(file); }
};
using GzipFile = std::unique_ptr<gzFile_s, CloseGzip>;

// A file that gets its name when it is complete, so that no reader finds half of it.
//
// Standard output ("-" or /dev/stdout), devices and FIFOs are written directly: they cannot be replaced, and their
// readers want the bytes as they come.
class OutputFile {
 public:
  // A value goes to a temporary file beside `path`, which is removed if it is not completed. An export goes to
  // PATH.partial, which stays, and which a resumed export continues after its last complete entry. Only its owner may
  // read it, because an export holds many values. It is compressed if `path` ends in .gz, and then cannot be resumed.
  enum class Kind : std::uint8_t { value, new_export, resumed_export };
  static Result<std::unique_ptr<OutputFile>> open(const std::string& path, Kind kind);
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // Of the export that is resumed.
  [[nodiscard]] const std::string& last_entry() const noexcept { return last_entry_; }

  Result<void> write(std::string_view bytes);
  Result<void> write_entry(std::string_view line);  // a line feed is added
  // Ends an export with its end line, closes the file and gives it its name.
  Result<void> complete();

 private:
  explicit OutputFile(Kind kind) noexcept : kind_(kind) {}
  Result<void> cut_incomplete_end();

  const Kind kind_;
  std::string path_;  // its final name; empty: written directly
  std::string name_;
  std::string last_entry_;
  std::uint64_t entries_ = 0;  // with those of the earlier export
  int descriptor_ = -1;
  GzipFile file_;  // owns the descriptor
  bool complete_ = false;
};

// The last line of a complete export, and of a complete list of the server: {"end":true,"entries":N}. With a member
// `next` the server has more entries.
[[nodiscard]] bool is_end_line(std::string_view line) noexcept;

class LineReader {
 public:
  // "-": standard input. Detects compression by the content.
  static Result<LineReader> open(const std::string& path);

  // The next line without its line feed, of 512 MiB at most; nullopt at the end. Valid until the next call.
  Result<std::optional<std::string_view>> next();
  // The lines so far are a complete export, or several of them, one after the other.
  [[nodiscard]] bool complete() const noexcept { return complete_; }
  // The lines so far are an export of a version that wrote no end line: there are entries, and none has `written_at`.
  // Every version that writes an end line also writes this member, so its exports never pass for such an export.
  [[nodiscard]] bool predates_end_lines() const noexcept { return origin_ == Origin::before_end_lines; }
  // False for a pipe, which can be read only once.
  [[nodiscard]] bool can_rewind() const noexcept { return size_ != 0; }
  // Only after the end.
  void rewind() noexcept { gzrewind(file_.get()); }
  // The part of the file that has been read, from 0 to 1; negative if unknown.
  [[nodiscard]] double progress() const;

 private:
  enum class Origin : std::uint8_t { unknown, before_end_lines, with_end_lines };

  LineReader() = default;
  void note_origin(std::string_view line);

  std::string path_;
  std::string buffer_;
  std::size_t taken_ = 0;  // bytes of the buffer that were returned as lines
  std::uint64_t size_ = 0;  // as stored; 0: unknown, or not a regular file
  std::uint64_t entries_ = 0;  // since the last end line
  bool complete_ = false;
  Origin origin_ = Origin::unknown;
  GzipFile file_;
};

}  // namespace armazem::cli
