#include "service/waiter_lines.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "support/mutations.h"

namespace armazem {
namespace {

class ManualFeed final : public Feed {
 public:
  void add_listener(FeedListener& added) override { listener = &added; }
  void remove_listener(FeedListener& /*removed*/) override { listener = nullptr; }
  Task<Result<void>> ready(Deadline /*deadline*/) override { return Task<Result<void>>(Result<void>()); }

  void deliver(std::string_view name, FeedEvent::Kind kind = FeedEvent::Kind::written) const {
    const FeedEvent event{.kind = kind, .name = name};
    listener->on_events({&event, 1});
  }

  FeedListener* listener = nullptr;
  int demands = 0;

 private:
  void add_demand() noexcept override { ++demands; }
  void remove_demand() noexcept override { --demands; }
};

class WaiterLinesTest : public testing::Test {
 protected:
  using Waiter = WaiterLines::Waiter;

  // Adds waiters that have tried once.
  void add_sleepers(int count, const std::vector<std::string>& names,
                    const WaiterLines::Interest& interest = {"lists"}) {
    std::vector<Key> keys;
    keys.reserve(names.size());
    std::vector<const Key*> pointers;
    pointers.reserve(names.size());
    for (const std::string& name : names) pointers.push_back(&keys.emplace_back(test::key(name)));
    for (int i = 0; i < count; ++i) {
      waiters_.push_back(std::make_unique<Waiter>(lines_, pointers, interest, event_));
      EXPECT_TRUE(waiters_.back()->is_woken());
      try_in_vain(waiters_.size() - 1);
    }
  }
  void try_in_vain(std::size_t waiter) {
    waiters_[waiter]->begin_try();
    waiters_[waiter]->found_nothing();
  }
  // Returns a letter for each waiter: woken, sleeping, or gone.
  [[nodiscard]] std::string states() const {
    std::string letters;
    for (const auto& waiter : waiters_) letters.push_back(!waiter ? '-' : waiter->is_woken() ? 'w' : 's');
    return letters;
  }

  ManualFeed feed_;
  WaiterLines lines_{feed_};
  Event event_;
  std::vector<std::unique_ptr<Waiter>> waiters_;
};

TEST_F(WaiterLinesTest, AChangeWakesOnlyTheFirstWhoKeepsItsPlace) {
  add_sleepers(3, {"q"});
  feed_.deliver("other");
  feed_.deliver("q", FeedEvent::Kind::message);
  EXPECT_EQ(states(), "sss");
  for (int round = 0; round < 2; ++round) {
    feed_.deliver("q");
    EXPECT_EQ(states(), "wss");
    try_in_vain(0);
    EXPECT_EQ(states(), "sss");
  }
}

TEST_F(WaiterLinesTest, AWakeUpDuringATryIsRemembered) {
  add_sleepers(1, {"q"});
  waiters_[0]->begin_try();
  feed_.deliver("q");
  waiters_[0]->found_nothing();
  EXPECT_EQ(states(), "w");
}

TEST_F(WaiterLinesTest, OnlyAWaiterThatHasSeenAllKeysEmptyLeavesQuietly) {
  add_sleepers(4, {"q"});
  waiters_[0].reset();
  EXPECT_EQ(states(), "-sss");
  feed_.deliver("q");
  waiters_[1].reset();
  EXPECT_EQ(states(), "--ws");
  waiters_[2]->begin_try();
  waiters_[2].reset();
  EXPECT_EQ(states(), "---w");
}

TEST_F(WaiterLinesTest, ASuccessWakesOneForEachElementThatIsLeftAndOneAtEachOtherKey) {
  add_sleepers(1, {"other", "q"});
  add_sleepers(3, {"q"});
  add_sleepers(2, {"other"});
  waiters_[0]->begin_try();
  waiters_[0]->found_more(1, 2);
  waiters_[0].reset();
  EXPECT_EQ(states(), "-wwsws");
}

TEST_F(WaiterLinesTest, AKeyThatIsNamedTwiceDoesNotSwallowTheWakeUp) {
  add_sleepers(2, {"q", "q"});
  feed_.deliver("q");
  waiters_[0].reset();
  EXPECT_EQ(states(), "-w");
}

TEST_F(WaiterLinesTest, EachGroupHasItsOwnLine) {
  add_sleepers(2, {"q"});
  add_sleepers(2, {"q"}, {"sorted sets"});
  add_sleepers(2, {"q"}, {"streams", true});
  feed_.deliver("q");
  EXPECT_EQ(states(), "wswsww");
}

TEST_F(WaiterLinesTest, AGapCountsAsAChangeOfEveryKey) {
  add_sleepers(2, {"a"});
  add_sleepers(2, {"b"});
  feed_.listener->on_gap(FeedGap::loss);
  EXPECT_EQ(states(), "wsws");
}

TEST_F(WaiterLinesTest, TheFeedIsInDemandOnlyWhileSomebodyWaits) {
  add_sleepers(2, {"a", "b"});
  EXPECT_EQ(feed_.demands, 2);
  EXPECT_EQ(lines_.size(), 2U);
  waiters_.clear();
  EXPECT_EQ(feed_.demands, 0);
  EXPECT_EQ(lines_.size(), 0U);
}

}  // namespace
}  // namespace armazem
