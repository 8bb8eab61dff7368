// Finds where the content of a log ends (log_files.h), and tells an unfinished last write from damage.
//
// A log consists of blocks of 32 KiB. A write is one fragment, or several if it crosses the end of a block. The first
// bytes that are no fragment with a right checksum end the content, if both of these hold:
//   - The file ends inside the fragment, or the fragment's part of some sector is still zeros.
//   - No other write begins after it. That would prove that this one had been synced.
// Anything else is damage.
//
// Thread rule: one thread at a time. Another process may write the log meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::rocks {

// Fewer bytes than `into` holds only at the end of the file.
[[nodiscard]] Result<std::size_t> read_at(int file, std::uint64_t offset, std::span<char> into);

class LogChecker {
 public:
  // The descriptor must stay open.
  explicit LogChecker(int file) noexcept : file_(file) {}

  // How many bytes are known to be content: at least `wanted`, unless the content ends before. Damage before `wanted`:
  // data_damaged.
  [[nodiscard]] Result<std::uint64_t> check_until(std::uint64_t wanted);

 private:
  // Valid until the next call.
  [[nodiscard]] Result<std::string_view> rest_of_block(std::uint64_t offset);
  [[nodiscard]] Result<bool> is_unfinished(std::string_view rest);
  [[nodiscard]] Result<bool> write_begins_from(std::uint64_t offset);

  const int file_;
  std::uint64_t checked_ = 0;
  std::string block_;
};

}  // namespace armazem::rocks
