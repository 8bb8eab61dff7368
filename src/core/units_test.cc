#include "core/units.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace armazem {
namespace {

using testing::HasSubstr;

std::optional<std::int64_t> duration_ms(std::string_view text) {
  const auto parsed = parse_duration(text);
  return parsed ? std::optional(parsed->count()) : std::nullopt;
}
std::optional<std::uint64_t> size_bytes(std::string_view text) {
  const auto parsed = parse_size(text);
  return parsed ? std::optional(*parsed) : std::nullopt;
}
bool is_number(std::string_view text, std::uint64_t least, std::uint64_t most) {
  return parse_number(text, least, most).has_value();
}

TEST(SettingValues, Durations) {
  EXPECT_EQ(duration_ms("0ms"), 0);
  EXPECT_EQ(duration_ms("500ms"), 500);
  EXPECT_EQ(duration_ms("10s"), 10'000);
  EXPECT_EQ(duration_ms("2m"), 120'000);
  EXPECT_EQ(duration_ms("24h"), 86'400'000);
  EXPECT_EQ(duration_ms("30d"), 2'592'000'000);
  EXPECT_EQ(duration_ms("2w"), 1'209'600'000);
  EXPECT_EQ(duration_ms("0"), 0);
  EXPECT_EQ(duration_ms("1h30m"), 5'400'000);
  EXPECT_EQ(duration_ms("1m0s5ms"), 60'005);
  for (const char* text : {"1h30", "1h1h", "36500d1ms"}) EXPECT_EQ(duration_ms(text), std::nullopt) << text;
  for (const char* text :
       {"", "10", "s", "10 s", " 10s", "10s ", "1.5s", "-1s", "+1s", "10S", "10sec", "30m1h", "10y", "36501d",
        "9999999h", "0x10s", "99999999999999999999s", "9223372036854775807s", "18446744073709551615ms"}) {
    EXPECT_EQ(duration_ms(text), std::nullopt) << text;
  }
}

TEST(SettingValues, Sizes) {
  EXPECT_EQ(size_bytes("0"), 0U);
  EXPECT_EQ(size_bytes("4096"), 4096U);
  EXPECT_EQ(size_bytes("7B"), 7U);
  EXPECT_EQ(size_bytes("64KiB"), 65'536U);
  EXPECT_EQ(size_bytes("256MiB"), 268'435'456U);
  EXPECT_EQ(size_bytes("3GiB"), 3'221'225'472U);
  EXPECT_EQ(size_bytes("1KB"), 1'000U);
  EXPECT_EQ(size_bytes("1MB"), 1'000'000U);
  EXPECT_EQ(size_bytes("1GB"), 1'000'000'000U);
  for (const char* text : {"", "KiB", "64 KiB", "64kib", "64K", "1.5GiB", "-1", "+1", "1TiB", "0x10", "1e6",
                           "99999999999999999999", "9223372036854775807KiB"}) {
    EXPECT_EQ(size_bytes(text), std::nullopt) << text;
  }
}

TEST(SettingValues, Numbers) {
  EXPECT_EQ(parse_number("17", 0, 100).value(), 17U);
  EXPECT_TRUE(is_number("5", 5, 5));
  EXPECT_FALSE(is_number("4", 5, 9));
  EXPECT_FALSE(is_number("10", 5, 9));
  for (const char* text :
       {"", " ", "1 ", " 1", "-1", "+1", "1.0", "1e1", "0x1", "one", "1KiB", "18446744073709551616"}) {
    EXPECT_FALSE(is_number(text, 0, ~std::uint64_t{0})) << text;
  }
}

TEST(SettingValues, ErrorsShowWhatWasGivenAndWhatIsWanted) {
  EXPECT_THAT(parse_duration("ten").error().message, testing::AllOf(HasSubstr("'ten'"), HasSubstr("10s")));
  EXPECT_THAT(parse_size("big").error().message, testing::AllOf(HasSubstr("'big'"), HasSubstr("64KiB")));
  EXPECT_THAT(parse_number("0", 1, 9).error().message, testing::AllOf(HasSubstr("'0'"), HasSubstr("from 1 to 9")));
}

}  // namespace
}  // namespace armazem
