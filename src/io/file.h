// Blocking calls on files. An error names the file, and is storage_full if the disk is.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "core/result.h"
#include "io/socket.h"

namespace armazem::io {

class File {
 public:
  // `flags` are those of open(2). Only its owner may use a new file.
  static Result<File> open(const std::filesystem::path& path, int flags);

  // Replaces `into`, which is shorter than `count` only at the end of the file.
  Result<void> read(std::uint64_t offset, std::size_t count, std::string& into) const;
  Result<void> write(std::string_view bytes) const;
  Result<void> sync() const;
  [[nodiscard]] int descriptor() const noexcept { return descriptor_.get(); }

 private:
  File(std::filesystem::path path, int descriptor) noexcept : path_(std::move(path)), descriptor_(descriptor) {}

  std::filesystem::path path_;
  FileDescriptor descriptor_;
};

// Returns "cannot `verb` `path`: …" if `error` is set.
Result<void> file_result(std::error_code error, std::string_view verb, const std::filesystem::path& path);

// These are durable when they return. The first takes a file or a folder, and the others are atomic.
Result<void> sync_path(const std::filesystem::path& path);
Result<void> rename_durably(const std::filesystem::path& from, const std::filesystem::path& to);
Result<void> replace_file(const std::filesystem::path& path, std::string_view content);

}  // namespace armazem::io
