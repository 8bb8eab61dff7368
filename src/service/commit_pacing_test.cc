#include "service/commit_pacing.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

using namespace std::chrono_literals;

TEST(PipelineRule, DefersOnlyWhileClientsSendPipelines) {
  PipelineRule rule(CommitPipeline::automatic);
  EXPECT_FALSE(rule.defers({.callers = 50, .keys = 50}, 2ms));
  EXPECT_FALSE(rule.defers({.callers = 1, .keys = 500}, 2ms));
  EXPECT_TRUE(rule.defers({.callers = 1, .keys = 2, .has_pipeline = true}, 300us));
  int deferred = 0;
  for (int batch = 0; batch < 1000; ++batch) deferred += rule.defers({.callers = 1, .keys = 1}, 2ms) ? 1 : 0;
  EXPECT_EQ(deferred, 63);
}

TEST(PipelineRule, FollowsWeakerSignsOnlyOnASlowDisk) {
  for (const BatchOutline batch : {BatchOutline{.callers = 8, .keys = 128}, BatchOutline{.has_sent_ahead = true}}) {
    PipelineRule rule(CommitPipeline::automatic);
    EXPECT_FALSE(rule.defers(batch, 300us));
    EXPECT_TRUE(rule.defers(batch, 2ms));
  }
}

TEST(PipelineRule, NeverDefersAPop) {
  EXPECT_FALSE(PipelineRule(CommitPipeline::automatic).defers({.has_pipeline = true, .has_pop = true}, 2ms));
}

TEST(PipelineRule, ObeysTheSetting) {
  EXPECT_FALSE(PipelineRule(CommitPipeline::off).defers({.has_pipeline = true}, 2ms));
  EXPECT_TRUE(PipelineRule(CommitPipeline::always).defers({}, 0ms));
}

TEST(ReturnRule, WaitsOnlyForAFewClientsOfASlowDisk) {
  ReturnRule rule;
  EXPECT_EQ(rule.wait_for(8, 2ms), 1ms);
  EXPECT_EQ(rule.wait_for(8, 1s), 2ms);
  EXPECT_EQ(rule.wait_for(8, 300us), 0ms);
  EXPECT_EQ(rule.wait_for(1, 2ms), 0ms);
  EXPECT_EQ(rule.wait_for(50, 2ms), 0ms);
}

int waits_in_1000_batches(ReturnRule& rule, int waits_per_vain_one) {
  int waits = 0;
  for (int batch = 0; batch < 1000; ++batch) {
    if (rule.wait_for(4, 2ms) > 0ms) rule.note(++waits % waits_per_vain_one != 0);
  }
  return waits;
}

TEST(ReturnRule, RestsWhileClientsDoNotReturn) {
  ReturnRule rule;
  EXPECT_EQ(waits_in_1000_batches(rule, 10), 1000);
  EXPECT_LT(waits_in_1000_batches(rule, 2), 80);
  EXPECT_GT(waits_in_1000_batches(rule, 10), 900);
}

}  // namespace
}  // namespace armazem
