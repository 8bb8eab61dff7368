#include "service/leased_entries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "adapters/memory/memory_store.h"
#include "io/io_loop.h"
#include "support/run_task.h"
#include "support/scripted_transaction.h"
#include "support/test_time.h"

namespace armazem::test {
namespace {

using EntryTexts = std::vector<std::string>;

class LeasedEntriesTest : public testing::Test {
 protected:
  static constexpr std::chrono::seconds life{30};

  void SetUp() override { time_.hold_still(); }

  // A process writes the entries that it takes over to the keys of their names.
  std::unique_ptr<LeasedEntries> start(bool is_alone = false) {
    LeaseOptions options;
    options.purpose = "test";
    options.is_alone = is_alone;
    options.life = life;
    options.take_over = [](TransactionView& view, std::span<const CollectionMember> entries) {
      for (const CollectionMember& entry : entries) {
        const std::size_t index = view.open(key("taken " + std::string(entry.name)));
        if (view.get(index).bytes == "damaged") view.workspace().note(Obstacle::damaged);
        const std::string value = std::string(view.get(index).bytes).append(entry.value);
        view.put(index, text_value(value), std::nullopt, TransactionView::Write::edit);
      }
    };
    options.on_loss = [this] { ++losses_; };
    return std::make_unique<LeasedEntries>(transactor_, time_, std::move(options));
  }

  std::string run(const ScriptedTransaction::Body& body) {
    const Script one = script({}, [&body](TransactionView& view) {
      std::string answer = body(view);
      view.commit();
      return answer;
    });
    EXPECT_TRUE(executor_.run(transactor_.write(one, Deadline::none())).has_value());
    return one->answer;
  }
  void put_entry(const LeasedEntries& process, const std::string& name, const std::string& value) {
    run([&](TransactionView& view) {
      process.holder()->put(view, name, value);
      return "";
    });
  }
  EntryTexts everywhere(const LeasedEntries& process) {
    EntryTexts all;
    run([&](TransactionView& view) {
      process.holder()->visit_everywhere(
          view, [&all](CollectionMember entry) { all.push_back(std::string(entry.name).append(entry.value)); });
      return "";
    });
    std::ranges::sort(all);
    return all;
  }
  std::string taken(const std::string& name) {
    return run([&](TransactionView& view) { return std::string(view.get(view.open(key("taken " + name))).bytes); });
  }
  void overwrite(const Key& target, const Value& value) {
    run([&](TransactionView& view) {
      view.put(view.open(target), value, std::nullopt, TransactionView::Write::edit);
      return "";
    });
  }
  bool is_anybody_registered() {
    const auto look = [](TransactionView& view) {
      return view.get(view.open(Key::internal("holders test"))).live ? "yes" : "no";
    };
    return run(look) == "yes";
  }
  void look_after(LeasedEntries& process) { EXPECT_TRUE(executor_.run(process.look_after()).has_value()); }

  TestTime time_;
  io::LoopGroup loops_{"test", 1};
  MemoryStore store_{time_};
  HybridClock clock_{time_};
  Applier applier_{store_, nullptr, time_};
  GroupCommit group_commit_{applier_, loops_[0], time_, {.transaction_bytes_max = std::size_t{256} << 10}};
  Transactor transactor_{store_, group_commit_, clock_, time_};
  TestExecutor executor_;
  int losses_ = 0;
};

TEST_F(LeasedEntriesTest, EachProcessHasItsOwnEntriesAndSeesThoseOfAll) {
  const auto first = start();
  const auto second = start();
  put_entry(*first, "a", "1");
  put_entry(*first, "", "0");
  put_entry(*second, "a", "2");
  EXPECT_EQ(everywhere(*first), EntryTexts({"0", "a1", "a2"}));
  const std::string found = run([&](TransactionView& view) {
    const std::string_view name = "a";
    std::string text(first->holder()->find(view, name).value_or("none"));
    text += std::to_string(first->holder()->erase(view, {&name, 1}));
    first->holder()->find_everywhere(view, name, [&text](std::string_view value) { text += value; });
    return text;
  });
  EXPECT_EQ(found, "112");
}

TEST_F(LeasedEntriesTest, ErasingLeavesARecordThatALatePutWouldMeet) {
  const auto process = start();
  run([&](TransactionView& view) {
    const std::string_view name = "in doubt";
    return std::to_string(process->holder()->erase(view, {&name, 1}));
  });
  EXPECT_TRUE(executor_.run(store_.get(process->holder()->key(), Deadline::none())).value().has_value());
  EXPECT_FALSE(is_anybody_registered());
}

TEST_F(LeasedEntriesTest, ARenewedLeaseIsNotTakenOver) {
  const auto holder = start();
  const auto other = start();
  put_entry(*holder, "job", "1");
  for (int round = 0; round < 20; ++round) {
    time_.pass(life / 6);
    look_after(*other);
    look_after(*holder);
  }
  EXPECT_EQ(everywhere(*other), EntryTexts({"job1"}));
  EXPECT_EQ(taken("job"), "");
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeasedEntriesTest, AnEndedLeaseIsHiddenAndTakenOverOnce) {
  put_entry(*start(), "job", "1");
  time_.pass(life);
  const auto other = start();
  EXPECT_EQ(everywhere(*other), EntryTexts());
  look_after(*other);
  look_after(*start());
  EXPECT_EQ(taken("job"), "1");
  EXPECT_FALSE(is_anybody_registered());
}

TEST_F(LeasedEntriesTest, AStalledProcessLearnsOfItAndRegistersAgain) {
  const auto stalled = start();
  put_entry(*stalled, "old", "1");
  look_after(*stalled);
  time_.pass(life);
  look_after(*start());
  put_entry(*stalled, "new", "2");
  look_after(*stalled);
  EXPECT_EQ(losses_, 1);
  time_.pass(life);
  look_after(*start());
  EXPECT_EQ(taken("old") + taken("new"), "12");
}

TEST_F(LeasedEntriesTest, ASingleServerTakesOverAtOnceAndNeverLosesItsOwn) {
  put_entry(*start(true), "old", "1");
  const auto restarted = start(true);
  put_entry(*restarted, "new", "2");
  EXPECT_EQ(everywhere(*restarted), EntryTexts({"new2"}));
  look_after(*restarted);
  EXPECT_EQ(taken("old"), "1");
  time_.pass(10 * life);
  look_after(*restarted);
  EXPECT_EQ(everywhere(*restarted), EntryTexts({"new2"}));
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeasedEntriesTest, AProcessWithoutEntriesLeavesTheRegister) {
  const auto idle = start();
  put_entry(*idle, "job", "1");
  run([&](TransactionView& view) {
    const std::string_view name = "job";
    return std::to_string(idle->holder()->erase(view, {&name, 1}));
  });
  time_.pass(life / 2);
  look_after(*idle);
  EXPECT_FALSE(is_anybody_registered());
}

TEST_F(LeasedEntriesTest, AnEntryThatMeetsADamagedKeyWaitsAndHoldsUpNoOther) {
  const auto crashed = start(true);
  for (const char* const name : {"a", "b", "c", "d", "e"}) put_entry(*crashed, name, "1");
  for (const char* const name : {"taken b", "taken e"}) overwrite(key(name), text_value("damaged"));
  const auto restarted = start(true);
  EXPECT_FALSE(executor_.run(restarted->look_after()).has_value());
  EXPECT_EQ(taken("a") + taken("c") + taken("d"), "111");
  for (const char* const name : {"taken b", "taken e"}) overwrite(key(name), text_value(""));
  look_after(*restarted);
  EXPECT_EQ(taken("a") + taken("b") + taken("e"), "111");
  EXPECT_FALSE(is_anybody_registered());
}

TEST_F(LeasedEntriesTest, TheDamagedHashOfOneProcessHoldsUpNoOther) {
  const auto damaged = start(true);
  put_entry(*damaged, "lost", "1");
  put_entry(*start(true), "job", "1");
  overwrite(damaged->holder()->key(), {"no head", std::string(hash_content_type), ValueForm::paged});
  EXPECT_FALSE(executor_.run(start(true)->look_after()).has_value());
  EXPECT_EQ(taken("job"), "1");
}

TEST_F(LeasedEntriesTest, ReleasesMoreThanOneTransactionHolds) {
  const auto ending = start();
  const std::string large(20'000, 'x');
  for (int i = 0; i < 100; ++i) put_entry(*ending, std::to_string(i), large);
  ASSERT_TRUE(executor_.run(ending->release(Deadline::none())).has_value());
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(taken(std::to_string(i)) == large) << i;
  EXPECT_FALSE(is_anybody_registered());
}

}  // namespace
}  // namespace armazem::test
