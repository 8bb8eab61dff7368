#include "core/key.h"

#include <algorithm>
#include <cstring>

#include "core/limits.h"
#include "core/text.h"

namespace armazem {

bool Key::is_plain(std::string_view text) noexcept {
  constexpr std::uint64_t low_bits = 0x0101'0101'0101'0101;
  std::uint64_t word = 0;
  if (text.empty() || text.size() > limits::key_bytes_max) return false;
  if (text.size() < sizeof word)
    return std::ranges::all_of(text, [](char c) { return static_cast<signed char>(c) > 0; });
  std::uint64_t marks = 0;
  for (std::size_t at = 0; at < text.size(); at += sizeof word) {
    std::memcpy(&word, text.data() + std::min(at, text.size() - sizeof word), sizeof word);
    marks |= word | (word - low_bits);  // A NUL gets its high bit from the subtraction.
  }
  return (marks & low_bits << 7U) == 0;
}

Result<Key> Key::parse(std::string text) {
  if (is_plain(text)) return Key(std::move(text));
  if (text.empty()) {
    return fail(ErrorCode::invalid_argument,
                "the key is empty; it must have 1 to " + std::to_string(limits::key_bytes_max) + " bytes");
  }
  if (text.size() > limits::key_bytes_max) {
    return fail(ErrorCode::invalid_argument, "the key has " + std::to_string(text.size()) + " bytes; at most " +
                                                 std::to_string(limits::key_bytes_max) + " are allowed");
  }
  if (text.find('\0') != std::string::npos) return fail(ErrorCode::invalid_argument, "the key contains a NUL byte");
  if (!is_utf8(text)) return fail(ErrorCode::invalid_argument, "the key is not valid UTF-8");
  return Key(std::move(text));
}

}  // namespace armazem
