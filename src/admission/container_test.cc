#include "admission/container.h"

#include <gtest/gtest.h>

#include "admission/requester.h"

namespace armazem::admission {
namespace {

// The container is sure to hold 3 MiB of the pool and 4 of the overdraft. Each permit allocates what it holds at once.
class SmallContainerTest : public testing::Test {
 protected:
  static constexpr std::size_t mib = std::size_t{1} << 20;

  std::size_t backlog_ = 1;
  const bool stops_ = false;
  Gate gate_{{.bytes = 256 * mib,
              .sure_bytes = 8 * mib,
              .measure_free_bytes = [this] { return (20 * mib) - command_.held() - subscriptions_.held(); },
              .store_backlog = [this] { return backlog_; }}};
  Requester requester_{gate_, stops_};
  Permit command_{requester_, MemoryUse::commands};
  Permit subscriptions_{gate_, MemoryUse::subscriptions};
};

TEST_F(SmallContainerTest, OneConnectionGetsWhatIsFreeButForItsCommit) {
  EXPECT_TRUE(command_.grow_to(10 * mib));
  EXPECT_FALSE(command_.grow({.bytes = 12 * mib, .unallocated_bytes = 11 * mib}));
  EXPECT_TRUE(command_.grow_to(20 * mib));
  EXPECT_FALSE(command_.grow_to(22 * mib));
  EXPECT_FALSE(command_.may_wait());
  EXPECT_EQ(command_.held(), 20 * mib);
}

TEST_F(SmallContainerTest, ThePoolLeavesRoomForTheOverdraft) {
  EXPECT_FALSE(subscriptions_.grow_to(16 * mib));
  EXPECT_TRUE(subscriptions_.grow_to(15 * mib));
  EXPECT_TRUE(command_.grow_to(4 * mib));
}

TEST_F(SmallContainerTest, ASubscriptionFitsBesideALargeCommand) {
  EXPECT_TRUE(command_.grow_to(16 * mib));
  EXPECT_TRUE(subscriptions_.grow_to(2 * mib));
}

TEST_F(SmallContainerTest, OthersWaitWhileOneConnectionHasAllThatIsFree) {
  const Requester other(gate_, stops_);
  Permit request(other, MemoryUse::requests);
  EXPECT_TRUE(command_.grow_to(18 * mib));
  EXPECT_FALSE(request.grow_to(2 * mib));
  EXPECT_TRUE(request.may_wait());
  command_.release();
  EXPECT_TRUE(request.grow_to(2 * mib));
}

TEST_F(SmallContainerTest, ACommandThatHoldsNothingMayWaitForTheStore) {
  EXPECT_FALSE(command_.grow_to(30 * mib));
  EXPECT_TRUE(command_.may_wait());
  EXPECT_FALSE(command_.grow_to(41 * mib));
  EXPECT_FALSE(command_.may_wait());
}

TEST_F(SmallContainerTest, NothingWaitsForAStoreThatIsIdle) {
  backlog_ = 0;
  EXPECT_FALSE(command_.grow_to(30 * mib));
  EXPECT_FALSE(command_.may_wait());
  EXPECT_TRUE(Permit(requester_, MemoryUse::requests).grow_to(3 * mib));
}

TEST(Container, ReleasesFreedMemoryAsPermitsGrow) {
  int releases = 0;
  Gate gate({.bytes = 800, .release_freed_memory = [&] { ++releases; }});
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(Permit(gate, MemoryUse::commands).grow_to(5));
  EXPECT_EQ(releases, 2);
}

}  // namespace
}  // namespace armazem::admission
