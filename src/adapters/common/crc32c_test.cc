#include "adapters/common/crc32c.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "core/random_numbers.h"

namespace armazem {
namespace {

TEST(Crc32c, TheCheckValueOfTheStandard) {
  EXPECT_EQ(crc32c({"123456789"}), 0xE3069283U);
  EXPECT_EQ(crc32c({"12", "", "3456789"}), 0xE3069283U);
  EXPECT_EQ(crc32c({}), 0U);
  EXPECT_EQ(crc32c({std::string(32, '\0')}), 0x8A9136AAU);  // These two are from RFC 3720, B.4.
  EXPECT_EQ(crc32c({std::string(32, '\xFF')}), 0x62A8AB43U);
}

// This is the definition, bit by bit.
std::uint32_t defined_crc32c(std::string_view text) {
  std::uint32_t remainder = ~0U;
  for (const unsigned char byte : std::vector<unsigned char>(text.begin(), text.end())) {
    remainder ^= byte;
    for (int bit = 0; bit < 8; ++bit) remainder = (remainder >> 1U) ^ ((remainder & 1U) != 0 ? 0x82F6'3B78U : 0U);
  }
  return ~remainder;
}

TEST(Crc32c, FollowsTheDefinitionForEachLengthAndAlignment) {
  std::string text;
  while (text.size() < 100) text.push_back(static_cast<char>(nth_random_number(1, text.size())));
  for (std::size_t first = 0; first < text.size(); ++first) {
    const std::uint32_t before = defined_crc32c(text.substr(0, first));
    for (std::size_t size = 0; first + size <= text.size(); ++size) {
      const std::string_view more = std::string_view(text).substr(first, size);
      ASSERT_EQ(extend_crc32c(before, more), defined_crc32c(text.substr(0, first + size)));
    }
  }
}

}  // namespace
}  // namespace armazem
