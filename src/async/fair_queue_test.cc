#include "async/fair_queue.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace armazem {
namespace {

using std::chrono::milliseconds;

constexpr auto heavy = ClientTag{1};
constexpr auto light = ClientTag{2};

std::string take_letters(FairQueue<char>& queue, std::size_t count) {
  std::string taken;
  queue.take_while([&](char item, double /*cost*/) {
    if (taken.size() == count) return false;
    taken.push_back(item);
    return true;
  });
  return taken;
}

void push_letters(FairQueue<char>& queue, ClientTag client, std::string_view items) {
  for (const char item : items) queue.push_back(client, item);
}

TEST(FairQueue, TheItemsOfOneClientKeepTheirOrder) {
  FairQueue<char> queue;
  push_letters(queue, heavy, "bcd");
  queue.push_front(heavy, 'a');
  queue.erase_if([](char item) { return item == 'c'; });
  EXPECT_EQ(queue.size(), 3U);
  EXPECT_EQ(take_letters(queue, 2), "ab");
  EXPECT_EQ(take_letters(queue, 2), "d");
  EXPECT_EQ(queue.size(), 0U);
}

TEST(FairQueue, ALightClientPassesAllThatAHeavyOneHasQueued) {
  FairQueue<char> queue;
  push_letters(queue, heavy, "HHHHHH");
  ASSERT_EQ(take_letters(queue, 1), "H");
  queue.charge(heavy, milliseconds(5), 1);
  push_letters(queue, light, "lll");
  EXPECT_EQ(take_letters(queue, 4), "lllH");
}

TEST(FairQueue, BusyClientsGetEqualTime) {
  FairQueue<char> queue;
  push_letters(queue, heavy, std::string(1000, 'H'));
  push_letters(queue, light, std::string(1000, 'l'));
  std::map<std::string, int> served;
  for (int turn = 0; turn < 110; ++turn) {
    const std::string next = take_letters(queue, 1);
    ++served[next];
    next == "H" ? queue.charge(heavy, milliseconds(10), 1) : queue.charge(light, milliseconds(1), 1);
  }
  EXPECT_EQ(served["H"], 10);
  EXPECT_EQ(served["l"], 100);
}

TEST(FairQueue, AnIdleClientSavesNothingUp) {
  FairQueue<char> queue;
  queue.charge(light, milliseconds(1), 1);
  push_letters(queue, heavy, std::string(101, 'H'));
  for (int turn = 0; turn < 100; ++turn) {
    ASSERT_EQ(take_letters(queue, 1), "H");
    queue.charge(heavy, milliseconds(10), 1);
  }
  push_letters(queue, light, "ll");
  ASSERT_EQ(take_letters(queue, 1), "l");
  queue.charge(light, milliseconds(11), 1);
  EXPECT_EQ(take_letters(queue, 1), "H");
}

TEST(FairQueue, TimeThatNoOtherClientWantedIsNoDebt) {
  constexpr auto newcomer = ClientTag{3};
  FairQueue<char> queue;
  for (int turn = 0; turn < 100; ++turn) {
    push_letters(queue, light, "l");
    push_letters(queue, heavy, "H");
    ASSERT_EQ(take_letters(queue, 2), "lH");
    queue.charge(heavy, milliseconds(10), 1);
  }
  push_letters(queue, heavy, "H");
  push_letters(queue, newcomer, "NN");
  ASSERT_EQ(take_letters(queue, 1), "N");
  queue.charge(newcomer, milliseconds(11), 1);
  EXPECT_EQ(take_letters(queue, 1), "H");
}

TEST(FairQueue, ItRemembersWhatAClientCostsUntilThatIsIdle) {
  FairQueue<char> queue;
  const auto next_cost = [&queue] {
    double found = -1;
    queue.push_back(heavy, 'H');
    queue.take_while([&found](char /*item*/, double cost) {
      found = cost;
      return true;
    });
    return found;
  };
  queue.charge(heavy, milliseconds(1), 4);
  queue.forget_idle_clients();
  EXPECT_EQ(next_cost(), 250'000);
  queue.forget_idle_clients();
  EXPECT_EQ(next_cost(), 0);
}

}  // namespace
}  // namespace armazem
