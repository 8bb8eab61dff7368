#include "http/protocol/spellings.h"

#include <gtest/gtest.h>

#include "http/protocol/field_values.h"

namespace armazem::http {
namespace {

TEST(Spellings, Names) {
  for (const char* given : {"if_match", "IfMatch", "ifMatch", "IF_MATCH", "If-Match"}) {
    EXPECT_TRUE(is_spelling_of(given, "if_match")) << given;
  }
  for (const char* given : {"", "if", "if_match_", "_if_match", "if__match", "if match", "if_matches"}) {
    EXPECT_FALSE(is_spelling_of(given, "if_match")) << given;
  }
}

TEST(Spellings, WholeNumbersAreExact) {
  EXPECT_EQ(parse_whole_number("9007199254740993.0"), 9'007'199'254'740'993);
  EXPECT_EQ(parse_whole_number("-9.223372036854775808e18"), INT64_MIN);
  EXPECT_EQ(parse_whole_number("0.05E2"), 5);
  EXPECT_EQ(parse_whole_number("-0.0e-9"), 0);
  for (const char* text : {"", "-", "+1", "1.", ".5", "1e", "1e+-1", "1.5", "15e-1", "9.223372036854775808e18", "1 "}) {
    EXPECT_EQ(parse_whole_number(text), std::nullopt) << text;
  }
}

TEST(Spellings, Times) {
  for (const char* text : {"1970-01-02T00:00Z", "1970-01-02 01:00:00,0+01", "1970-01-01T23:30:00-0030",
                           "/Date(86400000)/", "/Date(86400000-0500)/"}) {
    EXPECT_EQ(parse_time(text), 86'400'000U) << text;
  }
  for (const char* text : {"1970-01-02T00:00+1", "1970-01-02T00:00+01:", "1970-01-02T00:00+24:00", "1970-01-02T00:00Z]",
                           "1970-01-02T00:00[Europe/Lisbon]", "/Date()/", "/Date(1x)/", "86400"}) {
    EXPECT_EQ(parse_time(text), std::nullopt) << text;
  }
}

TEST(Spellings, APlusInAParameterIsASpace) {
  EXPECT_EQ(decode_parameter("a+b%20c%2B/"), "a b c+/");
  EXPECT_EQ(decode_parameter("%+1"), std::nullopt);
}

}  // namespace
}  // namespace armazem::http
