#include "algorithms/bitmap.h"

#include <gtest/gtest.h>

#include <limits>

namespace armazem::bitmap {
namespace {

TEST(Bitmap, CountsAndFindsInEveryRangeAsSingleBitsDo) {
  const std::string bytes = "\x01" + std::string(9, '\0') + "\x10\x7f" + std::string(9, '\xff') + "\xfd";
  for (std::uint64_t begin = 0; begin <= 8 * bytes.size(); ++begin) {
    std::uint64_t ones = 0;
    std::optional<std::uint64_t> first_zero;
    std::optional<std::uint64_t> first_one;
    for (std::uint64_t end = begin; end <= 8 * bytes.size(); ++end) {
      ASSERT_EQ(count_ones(bytes, {begin, end}), ones);
      ASSERT_EQ(bitmap::find(bytes, {begin, end}, false), first_zero);
      ASSERT_EQ(bitmap::find(bytes, {begin, end}, true), first_one);
      const bool is_one = Field{end}.read(bytes) == 1;
      ones += is_one ? 1 : 0;
      std::optional<std::uint64_t>& first = is_one ? first_one : first_zero;
      first = first.value_or(end);
    }
  }
}

TEST(Bitmap, AShorterOperandEndsWithZeros) {
  std::string result = "\x0f\x0f";
  combine(result, "\x11", Operation::exclusive_or);
  EXPECT_EQ(result, "\x1e\x0f");
  combine(result, "\x13", Operation::conjunction);
  EXPECT_EQ(result, std::string("\x12\0", 2));
}

TEST(Bitmap, AFieldLeavesItsNeighboursAlone) {
  std::string bytes = "\xff\xff";
  const Field field{6, 4, true};
  field.write(bytes, -8);
  EXPECT_EQ(bytes, "\xfe\x3f");
  EXPECT_EQ(field.read(bytes), -8);
  EXPECT_EQ((Field{14, 4, false}).read(bytes), 12);
}

TEST(Bitmap, SumsOverflowAsAsked) {
  using Limits = std::numeric_limits<std::int64_t>;
  const Field widest{0, 64, true};
  EXPECT_EQ(widest.sum(Limits::max(), 1, Overflow::wrap), Limits::min());
  EXPECT_EQ(widest.sum(Limits::min(), -1, Overflow::saturate), Limits::min());
  EXPECT_EQ((Field{0, 63, false}).sum(Limits::max(), 1, Overflow::saturate), Limits::max());
  EXPECT_EQ((Field{0, 8, false}).sum(0, -1, Overflow::wrap), 255);
  EXPECT_EQ((Field{0, 1, true}).sum(0, 1, Overflow::fail), std::nullopt);
}

}  // namespace
}  // namespace armazem::bitmap
