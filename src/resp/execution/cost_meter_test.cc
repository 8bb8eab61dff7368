#include "resp/execution/cost_meter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

namespace armazem::resp {
namespace {

class CostMeterTest : public testing::Test {
 protected:
  static std::chrono::nanoseconds& used_time() noexcept {
    static std::chrono::nanoseconds time{0};
    return time;
  }
  void begin(CostLimits limits) {
    limits.clock = []() noexcept { return used_time(); };
    meter_.begin_attempt(limits);
  }
  // Returns whether the command goes on afterwards.
  bool compute(int milliseconds) {
    meter_.check_time();
    used_time() += std::chrono::milliseconds(milliseconds);
    return meter_.check_time();
  }

  CostMeter meter_;
};

TEST_F(CostMeterTest, EachLimitOfAnOrdinaryAttemptAsksForALargeOne) {
  for (int limit = 0; limit < 4; ++limit) {
    begin({});
    if (limit == 0) compute(11);
    if (limit == 1) std::ignore = meter_.affords(100'000, 512);
    if (limit == 2) std::ignore = meter_.affords_block(5e6);
    if (limit == 3) meter_.hold_answer(20'000'000);
    EXPECT_EQ(meter_.exceeded(), Exceeded::ordinary_limit) << limit;
    meter_.end_unit(false);
  }
}

TEST(ProcessorTime, NeverGoesBackAfterTheThreadHasPaused) {
  for (int i = 0; i < 50; ++i) {
    const std::chrono::nanoseconds before = processor_time();
    std::this_thread::sleep_for(std::chrono::microseconds(300));
    ASSERT_GE(processor_time(), before);
  }
}

TEST_F(CostMeterTest, AScriptEndsAfterTwoSecondsWithoutACommand) {
  begin({.is_large = true});
  meter_.begin_script();
  EXPECT_TRUE(compute(2'000));
  EXPECT_FALSE(compute(1));
  EXPECT_THAT(meter_.error(),
              testing::HasSubstr("2000 ms of processor time without a command (--script-time-between-commands)"));
}

TEST_F(CostMeterTest, TheScriptsOfAUnitHaveAMinuteIfTheyCallCommands) {
  begin({.is_large = true});
  for (int i = 0; i < 6; ++i) {
    meter_.begin_script();
    EXPECT_TRUE(compute(1'500));
    meter_.enter(CostMeter::Phase::command_of_script);
    EXPECT_TRUE(compute(7'000));
    meter_.enter(CostMeter::Phase::script);
    EXPECT_TRUE(compute(1'500));
    meter_.end_script();
  }
  meter_.begin_script();
  EXPECT_FALSE(compute(1));
  EXPECT_THAT(meter_.error(), testing::HasSubstr("60000 ms of processor time (--script-time)"));
}

TEST_F(CostMeterTest, AShortScriptTimeDoesNotStopOtherCommandsThatDoLittleWork) {
  begin({.is_large = true, .time = {std::chrono::milliseconds(10), std::chrono::milliseconds(10)}});
  EXPECT_TRUE(meter_.spend(60'000'000) && compute(5'000));
  EXPECT_FALSE(meter_.spend(10'000'000));
}

TEST_F(CostMeterTest, LongWorkNeedsThePermission) {
  begin({.is_large = true, .may_take_long = false});
  EXPECT_TRUE(meter_.affords(100'000, 512));
  EXPECT_FALSE(meter_.affords(200'000, 512));
  EXPECT_THAT(meter_.error(), testing::HasSubstr("without the permission 'script'"));
}

TEST_F(CostMeterTest, AKillSucceedsExactlyIfTheScriptIsUndone) {
  for (const bool is_void : {true, false}) {
    begin({.is_large = true});
    EXPECT_FALSE(meter_.kill_script());
    meter_.begin_script();
    meter_.end_script();
    meter_.end_unit(is_void);
    EXPECT_EQ(meter_.kill_script(), is_void);
  }
  begin({.is_large = true});
  meter_.begin_script();
  meter_.end_script();
  EXPECT_TRUE(meter_.kill_script());
  meter_.end_unit(false);
  EXPECT_EQ(meter_.exceeded(), Exceeded::final_limit);
}

}  // namespace
}  // namespace armazem::resp
