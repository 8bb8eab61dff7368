#include "core/agreed_time.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

constexpr std::int64_t one_hour_ms = 3'600'000;

// A machine whose wall clock is wrong by `error_ms`.
class FallibleMachine final : public TimeSource {
 public:
  [[nodiscard]] std::uint64_t wall_ms() const noexcept override { return right_ms(error_ms); }
  [[nodiscard]] MonotonicTime now() const noexcept override {
    return MonotonicTime() + std::chrono::milliseconds(passed_ms);
  }
  [[nodiscard]] std::uint64_t right_ms(std::int64_t plus_ms = 0) const noexcept {
    return static_cast<std::uint64_t>(1'700'000'000'000 + passed_ms + plus_ms);
  }

  std::int64_t passed_ms = 0;
  std::int64_t error_ms = 0;
};

class AgreedTimeTest : public testing::Test {
 protected:
  void read_store(std::int64_t store_error_ms = 0) {
    machine_.passed_ms += 1'000;
    EXPECT_TRUE(time_.observe(machine_.right_ms(store_error_ms), machine_.now()));
  }

  FallibleMachine machine_;
  AgreedTime time_{machine_};
};

TEST_F(AgreedTimeTest, TheMachinesClockCountsUntilTheStoreHasAnswered) {
  machine_.error_ms = one_hour_ms;
  EXPECT_EQ(time_.wall_ms(), machine_.wall_ms());
  read_store();
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
  EXPECT_EQ(time_.machine_error_ms(), one_hour_ms);
}

TEST_F(AgreedTimeTest, ASmallDifferenceIsLeftAlone) {
  read_store(AgreedTime::tolerance.count());
  EXPECT_EQ(time_.wall_ms(), machine_.wall_ms());
  EXPECT_EQ(time_.machine_error_ms(), 0);
}

TEST_F(AgreedTimeTest, AJumpOfTheMachineNeverShows) {
  read_store();
  for (const std::int64_t error_ms : {one_hour_ms, -one_hour_ms, std::int64_t{0}}) {
    machine_.error_ms = error_ms;
    machine_.passed_ms += 10;
    EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
    read_store();
    EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
    EXPECT_EQ(time_.machine_error_ms(), error_ms);
  }
}

TEST_F(AgreedTimeTest, AJumpOfTheStoreAloneIsNotFollowed) {
  read_store();
  for (const std::int64_t error_ms : {one_hour_ms, one_hour_ms, -one_hour_ms, std::int64_t{0}}) {
    read_store(error_ms);
    EXPECT_EQ(time_.difference_ms(), -error_ms);
    EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
  }
}

TEST_F(AgreedTimeTest, AJumpOfBothIsFollowed) {
  machine_.error_ms = -one_hour_ms;
  read_store(-one_hour_ms);
  machine_.error_ms = 0;
  read_store();
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
}

TEST_F(AgreedTimeTest, ADriftIsCorrected) {
  for (std::int64_t drift_ms = 0; drift_ms <= 5'000; drift_ms += 100) read_store(drift_ms);
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms(5'000));
}

TEST_F(AgreedTimeTest, AWaitBeforeOrAfterTheReadingDoesNotShiftTheTime) {
  machine_.error_ms = one_hour_ms;
  MonotonicTime asked = machine_.now();
  machine_.passed_ms += 400;
  EXPECT_TRUE(time_.observe(machine_.right_ms(), asked));
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
  asked = machine_.now();
  machine_.passed_ms += 400;
  EXPECT_TRUE(time_.observe(machine_.right_ms(-400), asked));
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
}

TEST_F(AgreedTimeTest, ASlowAnswerIsNotUsed) {
  const MonotonicTime asked = machine_.now();
  const std::uint64_t store_ms = machine_.right_ms();
  machine_.passed_ms += 5'000;
  EXPECT_FALSE(time_.observe(store_ms, asked));
  EXPECT_EQ(time_.wall_ms(), machine_.right_ms());
}

}  // namespace
}  // namespace armazem
