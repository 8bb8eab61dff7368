#include "algorithms/common_subsequence.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

TEST(CommonSubsequence, HasItsRunsFromTheEnd) {
  const std::vector<CommonRun> my_text{{4, 5, 4}, {2, 0, 2}};
  EXPECT_EQ(longest_common_subsequence("ohmytext", "mynewtext"), my_text);
  const std::vector<CommonRun> whole{{0, 0, 4}};
  EXPECT_EQ(longest_common_subsequence("same", "same"), whole);
}

TEST(CommonSubsequence, MayBeEmpty) {
  EXPECT_TRUE(longest_common_subsequence("", "a").empty());
  EXPECT_TRUE(longest_common_subsequence("abc", "xyz").empty());
}

}  // namespace
}  // namespace armazem
