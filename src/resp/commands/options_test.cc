#include "resp/commands/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace armazem::resp {
namespace {

using OptionWords = std::vector<std::string_view>;

TEST(Options, KeywordsMatchInAnyCaseAndValuesKeepTheirs) {
  const OptionWords words{"SET", "nx", "Nx", "eX", "NX"};
  Options options(words, 2);
  EXPECT_FALSE(options.take("n"));
  EXPECT_TRUE(options.take("nx"));
  EXPECT_EQ(options.take_value("ex"), "NX");
  EXPECT_FALSE(options.has_more());
}

TEST(Options, AKeywordWithTooFewValuesTakesNothing) {
  const OptionWords words{"LIMIT", "1", "2"};
  Options options(words, 0);
  EXPECT_FALSE(options.take_values("limit", 3));
  EXPECT_EQ(options.position(), 0U);
  EXPECT_THAT(options.take_values("limit", 2).value_or(Arguments()), testing::ElementsAre("1", "2"));
  EXPECT_EQ(options.position(), 3U);
}

TEST(Options, AFlagStaysSetWhenAnotherOptionFollows) {
  const OptionWords words{"NX", "other"};
  Options options(words, 0);
  bool flag = false;
  EXPECT_TRUE(options.take_flag("nx", flag));
  EXPECT_FALSE(options.take_flag("nx", flag));
  EXPECT_TRUE(flag);
  EXPECT_EQ(options.take_any(), "other");
}

TEST(Options, MayBeginBeyondTheLastArgument) {
  const OptionWords words{"HELLO"};
  Options options(words, 2);
  EXPECT_FALSE(options.has_more());
  EXPECT_FALSE(options.take("hello"));
}

TEST(Options, AFlushHasAtMostOneMode) {
  EXPECT_TRUE(has_only_flush_mode(OptionWords{"FLUSHDB"}, 1));
  EXPECT_TRUE(has_only_flush_mode(OptionWords{"FLUSHDB", "Async"}, 1));
  EXPECT_FALSE(has_only_flush_mode(OptionWords{"FLUSHDB", "SYNC", "ASYNC"}, 1));
  EXPECT_FALSE(has_only_flush_mode(OptionWords{"FLUSHDB", "now"}, 1));
}

}  // namespace
}  // namespace armazem::resp
