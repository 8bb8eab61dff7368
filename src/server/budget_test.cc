#include "server/clients.h"

#include <gtest/gtest.h>

#include <atomic>
#include <limits>
#include <thread>
#include <vector>

namespace armazem {
namespace {

TEST(Budget, SharesAreBoundedTogether) {
  Budget budget(100, 100);
  BudgetShare a(budget);
  BudgetShare b(budget);
  EXPECT_TRUE(a.grow_to(60));
  EXPECT_FALSE(b.grow_to(41));
  EXPECT_EQ(budget.used(), 60U) << "a refusal takes nothing";
  EXPECT_TRUE(b.grow_to(40)) << "exactly at the bound";
  EXPECT_EQ(budget.used(), 100U);
}

TEST(Budget, AShareGrowsByTheDifferenceAndNeverShrinks) {
  Budget budget(100, 100);
  BudgetShare share(budget);
  EXPECT_TRUE(share.grow_to(60));
  EXPECT_TRUE(share.grow_to(90));
  EXPECT_EQ(budget.used(), 90U);
  EXPECT_TRUE(share.grow_to(10));
  EXPECT_EQ(budget.used(), 90U);
  EXPECT_FALSE(share.grow_to(101));
  EXPECT_EQ(budget.used(), 90U) << "it stays as it was";
}

TEST(Budget, EverythingIsGivenBack) {
  Budget budget(100, 100);
  {
    BudgetShare share(budget);
    EXPECT_TRUE(share.grow_to(70));
    share.release();
    EXPECT_EQ(budget.used(), 0U);
    share.release();
    EXPECT_EQ(budget.used(), 0U) << "once";
    EXPECT_TRUE(share.grow_to(100));
  }
  EXPECT_EQ(budget.used(), 0U);
}

TEST(Budget, SizesThatOverflowAreRefused) {
  Budget budget(100, 100);
  BudgetShare small(budget);
  BudgetShare huge(budget);
  EXPECT_TRUE(small.grow_to(10));
  EXPECT_FALSE(huge.grow_to(std::numeric_limits<std::size_t>::max()));
  EXPECT_FALSE(small.grow_to(std::numeric_limits<std::size_t>::max()));
  EXPECT_EQ(budget.used(), 10U);
}

TEST(Budget, AClientHasAPartAndLeavesTheRest) {
  Budget budget(100, 40);
  Budget::Account greedy{0};
  Budget::Account modest{0};
  BudgetShare first(budget);
  BudgetShare second(budget);
  BudgetShare other(budget);
  first.belong_to(&greedy);
  second.belong_to(&greedy);
  other.belong_to(&modest);
  EXPECT_TRUE(first.grow_to(30));
  EXPECT_FALSE(second.grow_to(11));
  EXPECT_TRUE(second.client_is_full());
  EXPECT_EQ(second.limit(), 40U);
  EXPECT_TRUE(other.grow_to(40));
  first.release();
  EXPECT_EQ(greedy.load(), 0U);
  EXPECT_TRUE(second.grow_to(40));
}

TEST(Budget, WhatTheWholeRefusesIsNotCountedForTheClient) {
  Budget budget(100, 60);
  Budget::Account client{0};
  BudgetShare others(budget);
  BudgetShare share(budget);
  share.belong_to(&client);
  EXPECT_TRUE(others.grow_to(80));
  EXPECT_FALSE(share.grow_to(30));
  EXPECT_FALSE(share.client_is_full());
  EXPECT_EQ(share.limit(), 100U);
  EXPECT_EQ(client.load(), 0U);
}

TEST(Budget, ManyThreadsNeverHoldMoreThanTheBound) {
  constexpr std::size_t bound = 1000;
  Budget budget(bound, bound);
  std::atomic<std::size_t> held{0};
  std::atomic<bool> over{false};
  std::vector<std::thread> threads;
  for (std::size_t t = 0; t < 4; ++t) {
    threads.emplace_back([&, t] {
      for (std::size_t i = 0; i < 20'000; ++i) {
        BudgetShare share(budget);
        const std::size_t size = 200 + (i * 7 + t) % 200;
        if (!share.grow_to(size)) continue;
        if (held.fetch_add(size) + size > bound) over = true;
        held.fetch_sub(size);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_FALSE(over);
  EXPECT_EQ(budget.used(), 0U);
}

}  // namespace
}  // namespace armazem
