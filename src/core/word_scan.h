// Skips ordinary text eight bytes at a time. Most keys, values and headers have no byte that needs a closer look.
//
// The tests for a byte in a word are those of Warren, "Hacker's Delight", section 6-1.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace armazem {

// The first position from `from` on with an ASCII control byte (below 0x20, or 0x7F) or one of `others`. Without such a
// byte, the size of the text.
template <char... others>
[[nodiscard]] std::size_t find_control_or(std::string_view text, std::size_t from = 0) noexcept {
  constexpr std::uint64_t ones = 0x0101010101010101;
  // High bits are set in the result only if a byte of the word is below `bound`, which is at most 0x80.
  constexpr auto below = [](std::uint64_t word, std::uint8_t bound) { return (word - ones * bound) & ~word; };
  constexpr auto equal = [below](std::uint64_t word, char byte) {
    return below(word ^ (ones * static_cast<std::uint8_t>(byte)), 1);
  };
  std::size_t at = from;
  for (std::uint64_t word = 0; at + sizeof word <= text.size(); at += sizeof word) {
    std::memcpy(&word, text.data() + at, sizeof word);
    const std::uint64_t found = ((below(word, 0x20) | equal(word, 0x7F)) | ... | equal(word, others));
    if ((found & (ones * 0x80)) != 0) break;
  }
  for (; at < text.size(); ++at) {
    const auto byte = static_cast<std::uint8_t>(text[at]);
    if (byte < 0x20 || byte == 0x7F || ((text[at] == others) || ...)) break;
  }
  return at;
}

}  // namespace armazem
