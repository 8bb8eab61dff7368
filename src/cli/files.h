// Files that client commands write: values, and exports, compressed by gzip or not.
#pragma once

#include <zlib.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/result.h"
#include "io/socket.h"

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
  // Only one export at a time may write it, and only one with the same `origin` may resume it.
  enum class Kind : std::uint8_t { value, new_export, resumed_export };
  static Result<std::unique_ptr<OutputFile>> open(const std::string& path, Kind kind, const std::string& origin = {});
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // Of the export that is resumed.
  [[nodiscard]] const std::string& first_entry() const noexcept { return first_entry_; }
  [[nodiscard]] const std::string& last_entry() const noexcept { return last_entry_; }
  [[nodiscard]] std::uint64_t entries_kept() const noexcept { return entries_; }
  // False if an older version began it, or the file system has no extended attributes.
  [[nodiscard]] bool origin_is_known() const noexcept { return origin_is_known_; }

  Result<void> write(std::string_view bytes);
  // Closes the file and gives it its name.
  Result<void> complete();

 private:
  explicit OutputFile(Kind kind) noexcept : kind_(kind) {}
  Result<void> claim_partial(const std::string& origin);
  Result<void> cut_incomplete_end();

  const Kind kind_;
  std::string path_;  // its final name; empty: written directly
  std::string name_;
  std::string first_entry_;
  std::string last_entry_;
  std::uint64_t entries_ = 0;
  bool origin_is_known_ = false;
  io::FileDescriptor lock_;  // held until the file has its name
  int descriptor_ = -1;
  GzipFile file_;  // owns the descriptor
  bool complete_ = false;
};

// The last line of a complete export, and of a complete list of the server: {"end":true,"entries":N}. With a member
// `next` the server has more entries.
[[nodiscard]] bool is_end_line(std::string_view line) noexcept;

}  // namespace armazem::cli
