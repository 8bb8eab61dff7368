#include "io/strand.h"

#include <gtest/gtest.h>

#include <functional>
#include <semaphore>
#include <thread>

#include "async/scope.h"

namespace armazem::io {
namespace {

constexpr std::chrono::hours never{1};

Task<int> call_now(const std::function<void()>& function) {
  function();
  co_return 0;
}

Task<void> call_at(Executor& executor, std::function<void()> function, int times = 1) {
  for (int i = 0; i < times; ++i) co_await run_at(executor, call_now(function));
}

class StrandTest : public testing::Test {
 protected:
  // The thread on which the executor runs what the first loop asks for.
  std::thread::id thread_of(Executor& executor) {
    std::thread::id found;
    run_to_end(loops_[0], call_at(executor, [&] {
                 EXPECT_TRUE(executor.running_here());
                 found = std::this_thread::get_id();
               }));
    return found;
  }

  LoopGroup loops_{"loop", 2};
};

TEST_F(StrandTest, ALoopRunsShortWorkOnItsOwnThread) {
  Strand strand("strand", {never, never});
  EXPECT_EQ(thread_of(strand), thread_of(loops_[0]));
  EXPECT_FALSE(strand.running_here());
}

TEST_F(StrandTest, LongWorkMovesToTheStrandsThreadAndShortWorkComesBack) {
  constexpr std::chrono::milliseconds short_run_max{20};
  Strand strand("strand", {short_run_max, never});
  const auto busy_for = [](MonotonicClock::duration time) {
    return [time] {
      for (const MonotonicTime end = MonotonicClock::now() + time; MonotonicClock::now() < end;) continue;
    };
  };
  run_to_end(loops_[0], call_at(strand, busy_for(15 * short_run_max)));
  EXPECT_NE(thread_of(strand), thread_of(loops_[0]));
  run_to_end(loops_[0], call_at(strand, busy_for(std::chrono::microseconds(20)), 100));
  // The strand's thread also takes what arrives before it has gone to sleep.
  const Deadline give_up = Deadline::after(MonotonicClock::now(), std::chrono::minutes(1));
  while (thread_of(strand) != thread_of(loops_[0])) ASSERT_FALSE(give_up.expired(MonotonicClock::now()));
}

TEST_F(StrandTest, ALoopIsServedWhileItsThreadIsStuck) {
  Strand strand("strand", {never, std::chrono::milliseconds(1)});
  const std::thread::id own = thread_of(loops_[0]);
  for (int round = 0; round < 3; ++round) {
    std::binary_semaphore is_stuck{0};
    std::binary_semaphore may_go_on{0};
    BackgroundTasks stuck;
    stuck.start(loops_[0], call_at(strand, [&] {
                  EXPECT_EQ(std::this_thread::get_id(), own);
                  is_stuck.release();
                  may_go_on.acquire();
                }));
    is_stuck.acquire();
    EXPECT_NE(thread_of(loops_[0]), own);
    may_go_on.release();
    stuck.wait();
    const Deadline give_up = Deadline::after(MonotonicClock::now(), std::chrono::minutes(1));
    while (thread_of(loops_[0]) != own) ASSERT_FALSE(give_up.expired(MonotonicClock::now()));
  }
}

// With these options, the runner and the thread of each loop change all the time.
TEST_F(StrandTest, CoroutinesNeverRunAtTheSameTime) {
  constexpr int calls = 2'000;
  Strand strand("strand", {std::chrono::microseconds(15), std::chrono::microseconds(5)});
  int count = 0;
  const auto add = [&count] {
    const int before = count;
    if (before % 7 == 0) std::this_thread::yield();
    count = before + 1;
  };
  BackgroundTasks callers;
  for (std::size_t i = 0; i < 6; ++i) callers.start(loops_[i % 2], call_at(strand, add, calls));
  callers.wait();
  EXPECT_EQ(count, 6 * calls);
}

}  // namespace
}  // namespace armazem::io
