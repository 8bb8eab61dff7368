#include "core/clock_guard.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

using FindingKind = ClockGuard::Finding::Kind;
constexpr std::uint64_t minute_ms = 60'000;
constexpr std::uint64_t forty_days_ms = minute_ms * 60 * 24 * 40;

class ClockGuardTest : public testing::Test {
 protected:
  // Time passes, and the store is asked as the expirer asks it.
  ClockGuard::Finding look_after(std::uint64_t ms) {
    right_ms_ += ms;
    const MonotonicTime now = MonotonicTime() + std::chrono::milliseconds(right_ms_);
    const std::uint64_t clock_ms = right_ms_ + ahead_ms_;
    trusted_ms_ = trusted_time(clock_ms, noted_ms_, guard_->limit(now));
    if (note_is_due(trusted_ms_, noted_ms_)) noted_ms_ = trusted_ms_;
    return guard_->observe({clock_ms, trusted_ms_, now, now});
  }

  std::optional<ClockGuard> guard_{std::in_place};
  std::uint64_t right_ms_ = 1'700'000'000'000;
  std::uint64_t ahead_ms_ = 0;
  std::uint64_t noted_ms_ = 0;
  std::uint64_t trusted_ms_ = 0;
};

TEST_F(ClockGuardTest, ARightClockAndSmallStepsAreTrusted) {
  for (int i = 0; i < 5; ++i, ahead_ms_ += 1'500) {
    EXPECT_EQ(look_after(minute_ms).kind, FindingKind::nothing);
    EXPECT_EQ(trusted_ms_, right_ms_ + ahead_ms_);
  }
}

TEST_F(ClockGuardTest, AClockThatIsAheadForTenMinutesIsNeverTrusted) {
  look_after(0);
  ahead_ms_ = forty_days_ms;
  const ClockGuard::Finding jump = look_after(100);
  EXPECT_EQ(jump.kind, FindingKind::jumped_ahead);
  EXPECT_EQ(jump.by_ms, forty_days_ms);
  EXPECT_LE(trusted_ms_, right_ms_ + 2'000);
  for (int minute = 0; minute < 10; ++minute) {
    EXPECT_EQ(look_after(minute_ms).kind, FindingKind::nothing);
    EXPECT_EQ(trusted_ms_, right_ms_);
  }
  ahead_ms_ = 0;
  EXPECT_EQ(look_after(100).kind, FindingKind::corrected);
  EXPECT_EQ(guard_->doubted_ms(), 0U);
}

TEST_F(ClockGuardTest, AClockThatKeepsItsNewTimeIsTrusted) {
  look_after(0);
  ahead_ms_ = forty_days_ms;
  look_after(100);
  EXPECT_EQ(look_after(15 * minute_ms - 1).kind, FindingKind::nothing);
  EXPECT_EQ(look_after(1).kind, FindingKind::accepted);
  look_after(100);
  EXPECT_EQ(trusted_ms_, right_ms_ + ahead_ms_);
}

TEST_F(ClockGuardTest, ASecondJumpBeginsTheWaitAgain) {
  look_after(0);
  ahead_ms_ = 5 * minute_ms;
  look_after(100);
  ahead_ms_ = forty_days_ms;
  EXPECT_EQ(look_after(14 * minute_ms).kind, FindingKind::jumped_ahead);
  EXPECT_EQ(look_after(14 * minute_ms).kind, FindingKind::nothing);
  EXPECT_EQ(trusted_ms_, right_ms_);
}

TEST_F(ClockGuardTest, RestartsDoNotMakeAWrongClockTrusted) {
  look_after(0);
  ahead_ms_ = forty_days_ms;
  for (int start = 0; start < 3; ++start) {
    guard_.emplace();
    EXPECT_EQ(look_after(1'000).kind, FindingKind::ahead_at_start);
    look_after(10 * minute_ms);
    EXPECT_LE(trusted_ms_, right_ms_);
  }
}

TEST_F(ClockGuardTest, AShortStopIsNoJump) {
  look_after(0);
  guard_.emplace();
  EXPECT_EQ(look_after(minute_ms).kind, FindingKind::nothing);
  EXPECT_EQ(trusted_ms_, right_ms_);
}

TEST_F(ClockGuardTest, AClockThatJumpsBackIsFollowedAtOnce) {
  ahead_ms_ = forty_days_ms;
  look_after(0);
  ahead_ms_ = 0;
  EXPECT_EQ(look_after(100).kind, FindingKind::jumped_back);
  EXPECT_EQ(trusted_ms_, right_ms_);
  EXPECT_EQ(noted_ms_, right_ms_);
}

}  // namespace
}  // namespace armazem
