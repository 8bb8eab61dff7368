#include "adapters/rocksdb/log_checker.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "adapters/rocksdb/log/frames.h"
#include "adapters/rocksdb/log_format.h"

namespace armazem::rocks {
namespace {

bool is_zeros(std::string_view bytes) noexcept {
  return !bytes.empty() && bytes.find_first_not_of('\0') == std::string_view::npos;
}

bool lacks_a_sector(std::string_view fragment, std::uint64_t offset) noexcept {
  // RocksDB may write the head and the data with two calls.
  return is_zeros(fragment.substr(fragment_head_bytes)) || has_empty_sector(fragment, offset);
}

}  // namespace

Result<std::size_t> read_at(int file, std::uint64_t offset, std::span<char> into) {
  std::size_t done = 0;
  while (done < into.size()) {
    const ssize_t count = ::pread(file, &into[done], into.size() - done, static_cast<off_t>(offset + done));
    if (count == 0) break;
    if (count < 0 && errno != EINTR) return fail(ErrorCode::unavailable, std::strerror(errno));
    if (count > 0) done += static_cast<std::size_t>(count);
  }
  return done;
}

Result<std::uint64_t> LogChecker::check_until(std::uint64_t wanted) {
  // A server may finish this write and begin the next while they are read. So damage counts when it is seen twice.
  std::optional<std::uint64_t> damaged_at;
  while (checked_ < wanted) {
    const Result<std::string_view> rest = rest_of_block(checked_);
    if (!rest) return fail(rest.error());
    if (pass_fragments(*rest)) continue;
    const Result<bool> unfinished = is_unfinished(*rest);
    if (!unfinished) return fail(unfinished.error());
    if (*unfinished) break;
    if (damaged_at == checked_) {
      return fail(ErrorCode::data_damaged, "the write at byte " + std::to_string(checked_) + " is damaged");
    }
    damaged_at = checked_;
  }
  return checked_;
}

Result<std::string_view> LogChecker::rest_of_block(std::uint64_t offset) {
  block_.resize(left_in_block(offset));
  const Result<std::size_t> count = read_at(file_, offset, block_);
  if (!count) return fail(count.error());
  return std::string_view(block_).substr(0, *count);
}

bool LogChecker::pass_fragments(std::string_view rest) noexcept {
  std::size_t done = 0;
  while (const std::size_t size = fragment_size(rest.substr(done))) {
    const char type = rest[done + fragment_type_at];
    inside_write_ = type == type_first_of_write || type == type_middle_of_write;
    done += size;
  }
  const bool no_room_for_a_head = left_in_block(checked_) - done < fragment_head_bytes;
  if (no_room_for_a_head) done = rest.size();
  checked_ += done;
  return done > 0;
}

// `rest` is at `checked_`, and does not begin with a fragment.
Result<bool> LogChecker::is_unfinished(std::string_view rest) {
  if (rest.size() < fragment_head_bytes) return true;
  const std::size_t size = claimed_size(rest);
  const bool is_cut_off = size > rest.size() && size <= left_in_block(checked_);
  if (!is_cut_off && !lacks_a_sector(rest.substr(0, size), checked_)) return false;
  // RocksDB's manifest knows the size of such a log, and so whether a cut has lost anything.
  if (!is_cut_off && (inside_write_ || !is_zeros(rest)) && has_successor_()) return false;
  const Result<bool> goes_on = write_begins_from(checked_ + 1);
  if (!goes_on) return fail(goes_on.error());
  return !*goes_on;
}

// At any byte, because the length of the fragment before it may be what is damaged.
Result<bool> LogChecker::write_begins_from(std::uint64_t offset) {
  while (true) {
    const Result<std::string_view> rest = rest_of_block(offset);
    if (!rest) return fail(rest.error());
    if (rest->empty()) return false;
    for (std::size_t at = 0; at + fragment_head_bytes <= rest->size();) {
      const std::size_t size = fragment_size(rest->substr(at));
      const char type = (*rest)[at + fragment_type_at];
      if (size > 0 && (type == type_whole_write || type == type_first_of_write)) return true;
      at += std::max<std::size_t>(size, 1);
    }
    offset += rest->size();
  }
}

}  // namespace armazem::rocks
