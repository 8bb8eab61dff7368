#include "redis_files/file_input.h"

#include <algorithm>

#include "redis_files/dump_format.h"

namespace armazem::redis_files {

FileInput FileInput::of_bytes(std::string_view bytes) {
  return FileInput([bytes]() mutable -> Result<std::string_view> { return std::exchange(bytes, {}); });
}

std::string_view FileInput::peek(std::size_t count) {
  if (buffer_.size() - taken_ < count) fill(count);
  return ok() ? std::string_view(buffer_).substr(taken_, count) : std::string_view();
}

std::string_view FileInput::take(std::size_t count) {
  const std::string_view bytes = peek(count);
  if (bytes.size() == count) {
    taken_ += count;
    return bytes;
  }
  if (ok()) is_cut_ = true;
  refuse("the file ends too early");
  return {};
}

std::uint8_t FileInput::byte() {
  const std::string_view one = take(1);
  return one.empty() ? std::uint8_t{0} : static_cast<std::uint8_t>(one.front());
}

void FileInput::skip(std::uint64_t count) {
  constexpr std::uint64_t step_bytes = std::uint64_t{64} << 10;
  while (count > 0 && ok()) count -= take(std::min(count, step_bytes)).size();
}

std::uint64_t FileInput::checksum() const noexcept {
  return extend_checksum(dropped_checksum_, std::string_view(buffer_).substr(0, taken_));
}

void FileInput::refuse(std::string_view why, ErrorCode code) {
  if (ok()) error_ = Error{code, "at byte " + std::to_string(offset()) + ", " + std::string(why)};
}

void FileInput::fill(std::size_t count) {
  dropped_checksum_ = checksum();
  dropped_ += taken_;
  buffer_.erase(0, std::exchange(taken_, 0));
  while (ok() && buffer_.size() < count) {
    const Result<std::string_view> more = source_();
    if (!more) return refuse(more.error().message, more.error().code);
    if (more->empty()) return;
    buffer_.append(*more);
  }
}

}  // namespace armazem::redis_files
