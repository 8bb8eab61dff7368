#include "server/memory_budget.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "async/scope.h"
#include "server/memory_wait.h"
#include "support/run_task.h"

namespace armazem {
namespace {

// The pool has 300 bytes. One client may have 100 of them, or 200 if it is alone. The reserve has 400.
class MemoryBudgetTest : public testing::Test {
 protected:
  using Verdict = MemoryWait::Verdict;
  struct Link {
    explicit Link(MemoryBudget& budget) : wait(budget, stops), share(budget, MemoryUse::requests, &wait) {
      share.belong_to(std::make_shared<Client>());
    }
    bool stops = false;
    MemoryWait wait;
    MemoryShare share;
  };

  Link& holding(std::size_t bytes) {
    EXPECT_TRUE(links_.emplace_back(budget_).share.claim(bytes));
    return links_.back();
  }
  Link& waiting(Link& link) {
    scope_.spawn(grow_and_finish(link));
    executor_.run_until([&] { return link.wait.is_waiting(); });
    return link;
  }
  Task<void> grow_and_finish(Link& link) {
    const bool has_memory = co_await link.wait.claim(link.share, 400);
    if (has_memory) finished_.push_back(&link);
    link.share.release();
  }
  void finish() {
    executor_.run_until([&] { return scope_.running() == 0; });
  }
  static Verdict sweep_after(int seconds, Link& link, MemoryWait::Peer peer) {
    peer.silence_max = std::chrono::minutes(1);
    return link.wait.sweep(MonotonicClock::now() + std::chrono::seconds(seconds), peer);
  }

  MemoryBudget budget_{{.bytes = 800, .wait_max = std::chrono::seconds(600)}};
  std::deque<Link> links_;
  std::vector<Link*> finished_;
  test::TestExecutor executor_;
  TaskScope scope_{executor_};
};

// The container is sure to hold 3 MiB of the pool and 4 of the reserve. Each share allocates what it holds at once.
class SmallContainerTest : public testing::Test {
 protected:
  static constexpr std::size_t mib = std::size_t{1} << 20;
  std::size_t free_bytes() const {
    return 20 * mib - budget_.used(MemoryUse::requests) - budget_.used(MemoryUse::commands);
  }

  std::size_t backlog_ = 1;
  MemoryBudget budget_{
      {.bytes = 256 * mib, .sure_bytes = 8 * mib, .measure_free_bytes = [this] { return free_bytes(); }},
      [this] { return backlog_; }};
  bool stops_ = false;
  MemoryWait wait_{budget_, stops_};
  MemoryShare command_{budget_, MemoryUse::commands, &wait_};
};

TEST_F(SmallContainerTest, OneConnectionGetsWhatIsFreeButForItsCommit) {
  EXPECT_TRUE(command_.claim(10 * mib));
  EXPECT_FALSE(command_.claim(12 * mib, 11 * mib));
  EXPECT_TRUE(command_.claim(20 * mib));
  EXPECT_FALSE(command_.claim(22 * mib));
  EXPECT_FALSE(command_.may_wait_for(22 * mib));
  EXPECT_EQ(command_.held(), 20 * mib);
}

TEST_F(SmallContainerTest, ThePoolLeavesRoomForTheReserve) {
  MemoryShare subscriptions(budget_, MemoryUse::standing);
  EXPECT_FALSE(subscriptions.grow_to(16 * mib));
  EXPECT_TRUE(subscriptions.grow_to(15 * mib));
  EXPECT_TRUE(command_.claim(4 * mib));
}

TEST_F(SmallContainerTest, ASubscriptionFitsBesideALargeCommand) {
  MemoryShare subscriptions(budget_, MemoryUse::standing);
  EXPECT_TRUE(command_.claim(16 * mib));
  EXPECT_TRUE(subscriptions.grow_to(2 * mib));
}

TEST_F(SmallContainerTest, OthersWaitWhileOneConnectionHasAllThatIsFree) {
  MemoryWait other_wait(budget_, stops_);
  MemoryShare other(budget_, MemoryUse::requests, &other_wait);
  EXPECT_TRUE(command_.claim(18 * mib));
  EXPECT_FALSE(other.claim(2 * mib));
  EXPECT_TRUE(other.may_wait_for(2 * mib));
  command_.release();
  EXPECT_TRUE(other.claim(2 * mib));
}

TEST_F(SmallContainerTest, ACommandThatHoldsNothingMayWaitForTheStore) {
  EXPECT_FALSE(command_.claim(30 * mib));
  EXPECT_TRUE(command_.may_wait_for(30 * mib));
  EXPECT_FALSE(command_.claim(41 * mib));
  EXPECT_FALSE(command_.may_wait_for(41 * mib));
}

TEST_F(SmallContainerTest, NothingWaitsForAStoreThatIsIdle) {
  backlog_ = 0;
  EXPECT_FALSE(command_.claim(30 * mib));
  EXPECT_FALSE(command_.may_wait_for(30 * mib));
  MemoryShare request(budget_, MemoryUse::requests, &wait_);
  EXPECT_TRUE(request.claim(3 * mib));
}

TEST(MemoryBudget, ReleasesFreedMemoryAsSharesGrow) {
  int releases = 0;
  MemoryBudget budget({.bytes = 800, .release_freed_memory = [&] { ++releases; }});
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(MemoryShare(budget, MemoryUse::commands).claim(5));
  EXPECT_EQ(releases, 2);
}

TEST_F(MemoryBudgetTest, IsShortForAWhileAfterAShareFoundNoRoom) {
  holding(600);
  EXPECT_FALSE(budget_.is_short(MonotonicClock::now()));
  const MonotonicTime before = MonotonicClock::now();
  EXPECT_FALSE(holding(0).share.claim(300));
  EXPECT_TRUE(budget_.is_short(before));
  EXPECT_FALSE(budget_.is_short(MonotonicClock::now() + std::chrono::minutes(1)));
}

TEST_F(MemoryBudgetTest, OneConnectionCanHaveThreeQuartersAndAnotherClientKeepsItsPart) {
  Link& large = holding(600);
  EXPECT_FALSE(executor_.run(large.wait.claim(large.share, 601)));
  EXPECT_EQ(large.share.refusal().detail,
            "this needs at least 601 bytes of memory, but may have 600 (--memory-budget)");
  holding(100);
  EXPECT_FALSE(holding(0).share.claim(1));
  EXPECT_EQ(budget_.used(MemoryUse::requests), 700U);
}

TEST_F(MemoryBudgetTest, ConnectionsThatHoldTheWholePoolAndWantMoreFinishInTheirOrder) {
  MemoryShare& first = holding(400).share;
  const std::vector<Link*> line{&waiting(holding(100)), &waiting(holding(100)), &waiting(holding(100))};
  first.release();
  EXPECT_FALSE(first.claim(400)) << "it must not pass the line";
  finish();
  EXPECT_EQ(finished_, line);
  EXPECT_EQ(budget_.used(MemoryUse::requests), 0U);
}

TEST_F(MemoryBudgetTest, TheHolderOfTheReserveNeverWaits) {
  Link& holder = holding(400);
  for (int i = 0; i < 3; ++i) holding(100);
  EXPECT_FALSE(executor_.run(holder.wait.claim(holder.share, 401)));
  EXPECT_FALSE(holder.share.may_wait_for(401));
}

TEST_F(MemoryBudgetTest, ASmallRestLeavesTheReserve) {
  holding(400).share.shrink_to(10);
  EXPECT_TRUE(holding(400).wait.has_reserve());
}

TEST_F(MemoryBudgetTest, ASubscriberThatFallsBehindLeavesRoomForOthers) {
  holding(600);
  holding(100);
  MemoryShare slow(budget_, MemoryUse::messages);
  EXPECT_TRUE(slow.grow_to(9) && slow.grow_to(18));
  EXPECT_FALSE(slow.grow_to(19));
  EXPECT_TRUE(MemoryShare(budget_, MemoryUse::messages).grow_to(18));
}

TEST_F(MemoryBudgetTest, AWaitEndsWhenItsClientHasGone) {
  holding(400);
  Link& link = waiting(holding(0));
  EXPECT_EQ(sweep_after(10, link, {}), Verdict::goes_on);
  EXPECT_EQ(sweep_after(13, link, {.has_closed = true}), Verdict::client_is_gone);
  finish();
  EXPECT_TRUE(finished_.empty());
}

TEST_F(MemoryBudgetTest, TheHolderHasALimitedTimeForItsClientWhileOthersWait) {
  Link& holder = holding(400);
  waiting(holding(0));
  EXPECT_EQ(sweep_after(20, holder, {.is_awaited = true}), Verdict::goes_on);
  EXPECT_EQ(sweep_after(61, holder, {.is_awaited = true}), Verdict::hoards);
  EXPECT_EQ(sweep_after(70, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::goes_on);
  EXPECT_EQ(sweep_after(81, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::hoards);
  EXPECT_EQ(sweep_after(301, holder, {.is_awaited = true, .moved_bytes = 2}), Verdict::hoards);
  EXPECT_EQ(sweep_after(302, holder, {}), Verdict::goes_on) << "its command runs";
  holder.share.release();
  finish();
  EXPECT_EQ(sweep_after(1'000, holding(400), {.is_awaited = true}), Verdict::goes_on) << "nobody waits";
}

}  // namespace
}  // namespace armazem
