#include "async/turns.h"

#include <gtest/gtest.h>

#include <string>

#include "async/scope.h"
#include "support/run_task.h"

namespace armazem {
namespace {

class TurnsTest : public testing::Test {
 protected:
  // Writes its name at each step. A slow one uses up the whole turn with a step.
  Task<void> work(Turn& turn, char name, int steps, bool slow) {
    for (int step = 0; step < steps; ++step) {
      co_await others_first(&turn);
      log_.push_back(name);
      const MonotonicTime end = MonotonicClock::now() + Turn::time_max;
      while (slow && MonotonicClock::now() < end) {
      }
    }
  }

  test::TestExecutor executor_;
  Turns turns_;
  std::string log_;
};

TEST_F(TurnsTest, AClientWithManyConnectionsHasOneTurnLikeTheOthers) {
  Turn greedy(turns_);
  Turn modest(turns_);
  TaskScope scope(executor_);
  for (const char name : {'a', 'b', 'c'}) scope.spawn(work(greedy, name, 2, true));
  scope.spawn(work(modest, 'm', 2, true));
  turns_.run();
  EXPECT_EQ(log_, "am");
  turns_.run();
  EXPECT_EQ(log_, "ambm") << "the client's own connections take turns, too";
  while (!turns_.empty()) turns_.run();
  EXPECT_EQ(log_, "ambmcabc");
}

TEST_F(TurnsTest, ShortStepsShareATurn) {
  Turn turn(turns_);
  TaskScope scope(executor_);
  for (const char name : {'a', 'b', 'c'}) scope.spawn(work(turn, name, 1, false));
  const MonotonicTime begun = MonotonicClock::now();
  int rounds = 0;
  for (; !turns_.empty(); ++rounds) turns_.run();
  const auto turns_used_up = (MonotonicClock::now() - begun) / Turn::time_max;  // A busy machine can interrupt a step.
  EXPECT_EQ(log_, "abc");
  EXPECT_LE(rounds, 1 + turns_used_up);
}

TEST_F(TurnsTest, WhatWasSpentCountsUntilTheNextRound) {
  Turn turn(turns_);
  turn.spend(Turn::time_max / 2);
  EXPECT_FALSE(turn.over());
  turn.spend(Turn::time_max / 2);
  EXPECT_TRUE(turn.over());
  turns_.run();
  EXPECT_FALSE(turn.over());
  turn.spend(std::chrono::nanoseconds(1));
  EXPECT_FALSE(turn.over());
}

TEST_F(TurnsTest, TheLastToWaitMayEndTheClient) {
  auto turn = std::make_unique<Turn>(turns_);
  TaskScope scope(executor_);
  scope.spawn([](std::unique_ptr<Turn>& of) -> Task<void> {
    co_await others_first(of.get());
    of.reset();
  }(turn));
  turns_.run();
  EXPECT_EQ(turn, nullptr);
}

}  // namespace
}  // namespace armazem
