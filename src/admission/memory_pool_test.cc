#include "admission/memory_pool.h"

#include <gtest/gtest.h>

#include <deque>

#include "admission/container.h"

namespace armazem::admission {
namespace {

// Requests fill the pool up to 2,400 bytes. A client's quota is 800, or 1,600 if it is alone. The overdraft has 3,200.
class MemoryPoolTest : public testing::Test {
 protected:
  using Verdict = Outcome::Verdict;

  Charge& empty(std::uintptr_t client, MemoryUse use = MemoryUse::requests) {
    return charges_.emplace_back(Charge{.use = use, .account = &accounts_.emplace_back(), .client = client});
  }
  Charge& holding(std::uintptr_t client, std::size_t bytes) {
    Charge& charge = empty(client);
    EXPECT_TRUE(pool_.grow(charge, {.bytes = bytes}).is_granted());
    return charge;
  }
  Charge& waiting(Charge& charge, std::size_t bytes) {
    EXPECT_EQ(pool_.grow(charge, {.bytes = bytes}).verdict, Verdict::must_wait);
    pool_.join_line(charge, {.bytes = bytes});
    return charge;
  }
  // Returns one of the charges that have the pool.
  Charge& fill() {
    holding(1, 3'200);
    holding(2, 800);
    holding(3, 800);
    return holding(4, 800);
  }

  const MemoryOptions options_{.bytes = 6'400};
  Container machine_{options_};
  MemoryPool pool_{sizes_of(options_), machine_};
  std::deque<Account> accounts_;
  std::deque<Charge> charges_;
};

TEST_F(MemoryPoolTest, OneConnectionCanHaveThreeQuartersAndAnotherClientKeepsItsQuota) {
  Charge& large = holding(1, 4'800);
  const Outcome outcome = pool_.grow(large, {.bytes = 4'801});
  EXPECT_EQ(outcome.verdict, Verdict::refused);
  EXPECT_EQ(outcome.bytes_max, 4'800U);
  holding(2, 800);
  EXPECT_EQ(pool_.grow(empty(3), {.bytes = 1}).verdict, Verdict::must_wait);
}

TEST_F(MemoryPoolTest, FreedMemoryGoesToTheFirstAndASmallerRequestDoesNotPass) {
  Charge& holder = fill();
  const Charge& first = waiting(empty(5), 500);
  pool_.shrink(holder, {.bytes = 700});
  const Charge& second = waiting(empty(6), 50);
  EXPECT_EQ(pool_.serve_next(), nullptr);
  pool_.shrink(holder, {});
  EXPECT_EQ(pool_.serve_next(), first.account);
  EXPECT_EQ(pool_.serve_next(), second.account);
  EXPECT_EQ(first.bytes() + second.bytes(), 550U);
}

TEST_F(MemoryPoolTest, ARequestKeepsItsTurnAsItGrowsButTheNextOneDoesNot) {
  Charge& holder = fill();
  pool_.shrink(holder, {.bytes = 400});
  waiting(empty(5), 500);
  EXPECT_TRUE(pool_.grow(holder, {.bytes = 500}).is_granted());
  MemoryPool::end_request(*holder.account);
  EXPECT_EQ(pool_.grow(holder, {.bytes = 600}).verdict, Verdict::must_wait);
}

TEST_F(MemoryPoolTest, AClientBeyondItsQuotaDelaysOnlyItself) {
  holding(1, 4'800);
  waiting(empty(1), 100);
  holding(2, 800);
}

TEST_F(MemoryPoolTest, AWaiterThatNeedsTheOverdraftLeavesThePoolToOthersAndKeepsItsTurn) {
  Charge& holder = holding(1, 3'000);
  const Charge& large = waiting(empty(1), 3'000);
  holding(1, 800);
  pool_.shrink(holder, {});
  EXPECT_EQ(pool_.grow(empty(2), {.bytes = 3'000}).verdict, Verdict::must_wait);
  EXPECT_EQ(pool_.serve_next(), large.account);
}

TEST_F(MemoryPoolTest, TheHolderOfTheOverdraftNeverWaitsForOthers) {
  fill();
  EXPECT_EQ(pool_.grow(charges_.front(), {.bytes = 3'201}).verdict, Verdict::refused);
}

TEST_F(MemoryPoolTest, ASmallRestLeavesTheOverdraft) {
  pool_.shrink(holding(1, 3'200), {.bytes = 10});
  EXPECT_EQ(pool_.overdrawer(), nullptr);
  EXPECT_EQ(pool_.pooled_bytes(), 10U);
}

TEST_F(MemoryPoolTest, WhatCannotWaitPassesTheLineAndEachKindLeavesRoomForTheNext) {
  fill();
  waiting(empty(5), 10);
  EXPECT_TRUE(pool_.grow(empty(5, MemoryUse::answers), {.bytes = 200, .can_wait = false}).is_granted());
  EXPECT_FALSE(pool_.grow(empty(5, MemoryUse::answers), {.bytes = 1, .can_wait = false}).is_granted());
  EXPECT_TRUE(pool_.grow(empty(5, MemoryUse::subscriptions), {.bytes = 100}).is_granted());
  Charge& slow = empty(5, MemoryUse::messages);
  EXPECT_TRUE(pool_.grow(slow, {.bytes = 100}).is_granted() && pool_.grow(slow, {.bytes = 200}).is_granted());
  EXPECT_FALSE(pool_.grow(slow, {.bytes = 201}).is_granted());
  EXPECT_TRUE(pool_.grow(empty(5, MemoryUse::messages), {.bytes = 300}).is_granted());
}

TEST_F(MemoryPoolTest, ASubscriptionWaitsOnlyForMemoryThatWillComeFree) {
  for (const std::uintptr_t client : {1U, 2U})
    EXPECT_TRUE(pool_.grow(empty(client, MemoryUse::subscriptions), {.bytes = 800}).is_granted());
  Charge& upload = holding(3, 800);
  const Charge& first = waiting(empty(4, MemoryUse::subscriptions), 800);
  const Charge& second = waiting(empty(5, MemoryUse::subscriptions), 800);
  pool_.shrink(upload, {});
  EXPECT_EQ(pool_.serve_next(), first.account);
  EXPECT_EQ(first.bytes(), 800U);
  EXPECT_EQ(pool_.serve_next(), second.account);
  EXPECT_EQ(second.account->outcome.verdict, Verdict::refused);
}

}  // namespace
}  // namespace armazem::admission
