#include "core/time_bounds.h"

#include <gtest/gtest.h>

#include "core/hybrid_clock.h"

namespace armazem {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// The true time, which a test moves, and the clock of the store.
struct TrueTime {
  [[nodiscard]] std::int64_t us(microseconds ahead) const noexcept {
    return 1'700'000'000'000'000 + (passed + ahead).count();
  }
  [[nodiscard]] std::int64_t store_us() const noexcept { return us(store_ahead); }

  microseconds passed{5'000'000};
  microseconds store_ahead{0};
};

class ServerWithBounds final : public TimeSource {
 public:
  explicit ServerWithBounds(TrueTime& time) : time_(time) {}

  [[nodiscard]] std::uint64_t wall_ms() const noexcept override {
    return static_cast<std::uint64_t>(time_.us(ahead) / 1000);
  }
  [[nodiscard]] MonotonicTime now() const noexcept override { return MonotonicTime() + time_.passed; }

  void read_store(microseconds each_way = microseconds(100)) {
    const MonotonicTime asked = now();
    time_.passed += each_way;
    const auto shown = static_cast<std::uint64_t>(time_.store_us());
    time_.passed += each_way;
    bounds.observe(shown, asked);
  }
  void start() {
    for (int i = 0; i < TimeBounds::first_readings; ++i) read_store();
  }
  void run_for(seconds span) {
    for (const microseconds end = time_.passed + span; time_.passed < end; time_.passed += milliseconds(200)) {
      read_store();
    }
  }
  // It returns the version when the write may be answered.
  Version write() {
    const Version version = clock.stamp(OpId(1));
    while (const auto until = clock.wait_to_answer(version.tick())) {
      time_.passed += std::chrono::ceil<microseconds>(*until - now());
    }
    return version;
  }
  [[nodiscard]] microseconds width() const { return microseconds(bounds.now().latest - bounds.now().earliest); }
  [[nodiscard]] bool includes(std::int64_t us) const {
    return bounds.now().earliest <= us && us <= bounds.now().latest;
  }

  microseconds ahead{0};
  TimeBounds bounds{*this};
  HybridClock clock{*this, &bounds};

 private:
  TrueTime& time_;
};

class TimeBoundsTest : public testing::Test {
 protected:
  void expect_writes_in_order() {
    Version last;
    for (ServerWithBounds* server : {&one_, &other_, &one_, &other_}) {
      const Version next = server->write();
      EXPECT_GT(next, last);
      last = next;
    }
  }

  TrueTime time_;
  ServerWithBounds one_{time_};
  ServerWithBounds other_{time_};
};

TEST_F(TimeBoundsTest, TheClockOfTheMachineDoesNotMatterAfterAReading) {
  one_.ahead = milliseconds(900);
  one_.start();
  other_.start();
  EXPECT_TRUE(one_.includes(time_.store_us()));
  EXPECT_LT(one_.width(), microseconds(250));
  expect_writes_in_order();
}

TEST_F(TimeBoundsTest, AServerThatHasNotReachedTheStoreKeepsTheOrderByWaiting) {
  one_.ahead = milliseconds(900);
  other_.start();
  EXPECT_EQ(one_.width(), 2 * TimeBounds::step_max);
  expect_writes_in_order();
}

TEST_F(TimeBoundsTest, ASlowReadingNeitherWidensThemNorStaysFromTheStart) {
  one_.read_store(milliseconds(200));
  one_.start();
  one_.read_store(milliseconds(10));
  EXPECT_LT(one_.width(), microseconds(250));
}

TEST_F(TimeBoundsTest, TheyWidenWithoutReadingsUpToALimit) {
  one_.start();
  time_.passed += seconds(100);
  EXPECT_TRUE(one_.includes(time_.us(milliseconds(20))) && one_.includes(time_.us(milliseconds(-20))));
  EXPECT_LT(one_.width(), milliseconds(41));
  time_.passed += std::chrono::hours(24);
  EXPECT_LT(one_.width(), 2 * TimeBounds::drift_max + milliseconds(1));
}

TEST_F(TimeBoundsTest, AStepThatOnlyOneServerHasSeenKeepsTheOrder) {
  for (const milliseconds step : {milliseconds(900), milliseconds(-900)}) {
    one_.run_for(2 * TimeBounds::hold);
    other_.run_for(2 * TimeBounds::hold);
    EXPECT_LT(other_.width(), milliseconds(1)) << "the step before is forgotten";
    one_.read_store();
    time_.store_ahead += step;
    one_.read_store();
    expect_writes_in_order();
  }
}

TEST_F(TimeBoundsTest, AJumpIsFollowedOnlyIfTheMachineConfirmsIt) {
  one_.start();
  time_.store_ahead = std::chrono::hours(1);
  one_.run_for(seconds(600));
  EXPECT_TRUE(one_.includes(time_.us({})) && one_.bounds.is_disputed());
  EXPECT_LT(one_.width(), milliseconds(1));
  one_.ahead = std::chrono::hours(1);
  one_.read_store();
  EXPECT_FALSE(one_.bounds.is_disputed());
  EXPECT_TRUE(one_.includes(time_.store_us()));
  EXPECT_LT(one_.width(), milliseconds(1));
}

TEST_F(TimeBoundsTest, NoVersionMovesASharedClock) {
  one_.start();
  const Version ahead = Version::make(Tick::from_ms(one_.wall_ms() + 400), OpId(2));
  EXPECT_TRUE(one_.clock.observe(ahead).has_value());
  EXPECT_LT(one_.clock.stamp(OpId(1)), ahead);
}

TEST_F(TimeBoundsTest, AVersionOfAWrongClockIsNotWaitedFor) {
  one_.start();
  const Tick far = Tick::from_ms(one_.wall_ms() + 60'000);
  EXPECT_EQ(one_.clock.wait_to_answer(far), std::nullopt);
  EXPECT_EQ(one_.clock.wait_to_stamp_above(far), std::nullopt);
}

}  // namespace
}  // namespace armazem
