// Records that are written once and then read in their order. They go to a temporary file when they become many.
#pragma once

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/answer_formats.h"

namespace armazem::cli {

// Thread rule: one thread at a time. Calls may block.
class Spool {
 public:
  // invalid_argument: the temporary file cannot be written.
  Result<void> add(std::string_view record);
  // Begins to read at the first record. No record may be added afterwards.
  Result<void> rewind();
  // nullopt after the last record. The result is valid until the next call.
  Result<std::optional<std::string_view>> next();
  // Rewinds, and stops at the first error.
  Result<void> for_each(const UseText& use);

 private:
  struct CloseFile {
    void operator()(std::FILE* file) const noexcept { (void)std::fclose(file); }
  };
  Result<void> open_file();

  std::vector<std::string> in_memory_;  // The first records.
  std::size_t bytes_ = 0;
  std::unique_ptr<std::FILE, CloseFile> file_;  // It has no name, so a crash leaves nothing behind.
  std::size_t records_in_file_ = 0;
  std::size_t records_read_ = 0;
  std::string record_;  // The last one that was read from the file.
};

}  // namespace armazem::cli
