#include "core/word_scan.h"

#include <gtest/gtest.h>

#include <string>

namespace armazem {
namespace {

// The neighbours are the bytes next to those that are looked for, where a carry between bytes would show.
TEST(WordScan, EveryByteAtEveryPosition) {
  constexpr std::size_t size = 19;  // two words and a rest
  for (const char neighbour : {' ', '!', '#', '~', '\x80', '\xA2', '\xFF'}) {
    for (int byte = 0; byte < 256; ++byte) {
      for (std::size_t at = 0; at < size; ++at) {
        std::string text(size, neighbour);
        text[at] = static_cast<char>(byte);
        const bool control = byte < 0x20 || byte == 0x7F;
        ASSERT_EQ(find_control_or<>(text), control ? at : size) << byte;
        ASSERT_EQ((find_control_or<'"', '\\'>(text)), control || byte == '"' || byte == '\\' ? at : size) << byte;
      }
    }
  }
}

TEST(WordScan, BeginsWhereItIsAsked) {
  const std::string_view text = "a\tlong enough line\n";
  EXPECT_EQ(find_control_or<>(text, 1), 1U);
  EXPECT_EQ(find_control_or<>(text, 2), text.size() - 1);
  EXPECT_EQ(find_control_or<>(text, text.size()), text.size());
  EXPECT_EQ(find_control_or<>(""), 0U);
}

}  // namespace
}  // namespace armazem
