#include "server/memory_budget.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "async/scope.h"
#include "support/run_task.h"

namespace armazem {
namespace {

// The pool has 400 bytes. One client may have 100 of them, or 200 if it is alone.
class MemoryBudgetTest : public testing::Test {
 protected:
  MemoryShare& new_connection() {
    const std::shared_ptr<Client> client = std::make_shared<Client>();
    shares_.emplace_back(budget_, MemoryUse::requests, client.get()).belong_to(client);
    return shares_.back();
  }
  Task<void> grow_and_finish(MemoryShare& share, std::size_t bytes) {
    const bool has_memory = co_await share.wait_for(bytes, stops_);
    if (has_memory) finished_.push_back(&share);
    share.release();
  }

  MemoryBudget budget_{{.bytes = 800, .wait_max = std::chrono::minutes(1)}};
  std::deque<MemoryShare> shares_;
  std::vector<MemoryShare*> finished_;
  bool stops_ = false;
  test::TestExecutor executor_;
};

TEST(MemoryBudget, ReleasesFreedMemoryAsALargeShareGrows) {
  static int releases = 0;
  releases = 0;
  MemoryBudget budget({.bytes = 800, .release_freed_memory = []() noexcept { ++releases; }});
  MemoryShare share(budget, MemoryUse::commands, &budget);
  EXPECT_TRUE(share.claim(99));
  EXPECT_EQ(releases, 0);
  EXPECT_TRUE(share.claim(100) && share.claim(199));
  EXPECT_EQ(releases, 1);
  EXPECT_TRUE(share.claim(500));
  EXPECT_EQ(releases, 2);
}

TEST_F(MemoryBudgetTest, IsShortForAWhileAfterAShareFoundNoRoom) {
  EXPECT_TRUE(new_connection().claim(600));
  EXPECT_FALSE(budget_.is_short(MonotonicClock::now()));
  const MonotonicTime before = MonotonicClock::now();
  EXPECT_FALSE(new_connection().claim(300));
  EXPECT_TRUE(budget_.is_short(before));
  EXPECT_FALSE(budget_.is_short(MonotonicClock::now() + std::chrono::minutes(1)));
}

TEST_F(MemoryBudgetTest, OneConnectionCanHaveThreeQuartersAndOthersKeepTheirParts) {
  MemoryShare& large = new_connection();
  EXPECT_TRUE(large.claim(600));
  EXPECT_FALSE(executor_.run(large.wait_for(601, stops_)));
  EXPECT_EQ(large.refusal().detail, "this needs at least 601 bytes of memory, but may have 600 (--memory-budget)");
  EXPECT_TRUE(new_connection().claim(100));
  EXPECT_TRUE(new_connection().claim(100));
  EXPECT_FALSE(new_connection().claim(1));
  EXPECT_EQ(budget_.used(MemoryUse::requests), 800U);
}

TEST_F(MemoryBudgetTest, ConnectionsThatHoldTheWholePoolAndWantMoreFinishInTheirOrder) {
  MemoryShare& first = new_connection();
  ASSERT_TRUE(first.claim(400));
  std::vector<MemoryShare*> waiting;
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(waiting.emplace_back(&new_connection())->claim(100));
  TaskScope scope(executor_);
  for (MemoryShare* const share : waiting) scope.spawn(grow_and_finish(*share, 400));
  executor_.run_until([] { return metric_value("armazem_memory_waiting_requests") == 4; });
  first.release();
  EXPECT_FALSE(first.claim(400)) << "it must not pass the line";
  executor_.run_until([&] { return scope.running() == 0; });
  EXPECT_EQ(finished_, waiting);
  EXPECT_EQ(budget_.used(MemoryUse::requests), 0U);
}

TEST_F(MemoryBudgetTest, TheHolderOfTheReserveNeverWaits) {
  MemoryShare& holder = new_connection();
  ASSERT_TRUE(holder.claim(400));
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(new_connection().claim(100));
  EXPECT_FALSE(holder.claim(401));
  EXPECT_FALSE(holder.may_wait_for(401));
}

TEST_F(MemoryBudgetTest, ASmallRestLeavesTheReserve) {
  MemoryShare& share = new_connection();
  ASSERT_TRUE(share.claim(400));
  share.shrink_to(10);
  EXPECT_TRUE(new_connection().claim(400));
}

TEST_F(MemoryBudgetTest, APoolOfItsOwnHasNoReserveAndNoWaiting) {
  MemoryBudget budget({.bytes = 800, .wait_max = std::chrono::hours(1), .inflight_bytes = 40});
  MemoryShare share(budget, MemoryUse::requests, this);
  share.belong_to(std::make_shared<Client>());
  EXPECT_TRUE(share.claim(20));
  EXPECT_FALSE(executor_.run(share.wait_for(21, stops_)));
  EXPECT_EQ(share.setting(), "--inflight-bytes");
}

}  // namespace
}  // namespace armazem
