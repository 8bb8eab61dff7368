#include "service/passing_rule.h"

#include <gtest/gtest.h>

#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

Script naming(const std::vector<std::string>& names) {
  return script(names, [](TransactionView& /*view*/) { return ""; });
}

TEST(PassingRuleTest, WhatWaitsForALargeWriteHoldsUpItsOtherKeys) {
  PassingRule rule(10'000);
  EXPECT_FALSE(rule.may_pass(put("a", std::string(20'000, 'x'), 1)));
  EXPECT_TRUE(rule.may_pass(put("b", "v", 2)));
  EXPECT_FALSE(rule.may_pass(naming({"a", "b"})));
  EXPECT_FALSE(rule.may_pass(put("b", "v", 3)));
  EXPECT_TRUE(rule.may_pass(naming({"c"})));
}

TEST(PassingRuleTest, NothingPassesAFlush) {
  PassingRule rule(10'000);
  EXPECT_FALSE(rule.may_pass(naming({})));
  EXPECT_FALSE(rule.may_pass(naming({"a"})));
  EXPECT_FALSE(rule.may_pass(put("b", "v", 1)));
}

}  // namespace
}  // namespace armazem::test
