// Finds where the content of a log ends (log_files.h), and tells an unfinished last write from damage.
//
// A log consists of blocks of 32 KiB. A write is one fragment, or several if it crosses the end of a block. The first
// bytes that are no fragment with a right checksum end the content, if both of these hold:
//   - The file ends inside the fragment, or the fragment's part of some sector is still zeros.
//   - No other write begins after it. That would prove that this one had been synced.
// If a later log has been begun, the last write was synced, too, and only zeros may follow it.
// Anything else is damage.
//
// Thread rule: one thread at a time. Another process may write the log meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "core/result.h"

namespace armazem::rocks {

// Fewer bytes than `into` holds only at the end of the file.
[[nodiscard]] Result<std::size_t> read_at(int file, std::uint64_t offset, std::span<char> into);

class LogChecker {
 public:
  // The descriptor must stay open.
  LogChecker(int file, std::function<bool()> has_successor) : file_(file), has_successor_(std::move(has_successor)) {}

  // How many bytes are known to be content: at least `wanted`, unless the content ends before. Damage before `wanted`:
  // data_damaged.
  [[nodiscard]] Result<std::uint64_t> check_until(std::uint64_t wanted);

 private:
  // Valid until the next call.
  [[nodiscard]] Result<std::string_view> rest_of_block(std::uint64_t offset);
  // Goes past the fragments with which `rest`, at `checked_`, begins. False: there is none.
  [[nodiscard]] bool pass_fragments(std::string_view rest) noexcept;
  [[nodiscard]] Result<bool> is_unfinished(std::string_view rest);
  [[nodiscard]] Result<bool> write_begins_from(std::uint64_t offset);

  const int file_;
  const std::function<bool()> has_successor_;
  std::uint64_t checked_ = 0;
  bool inside_write_ = false;  // at `checked_`
  std::string block_;
};

}  // namespace armazem::rocks
