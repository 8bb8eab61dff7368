// What a store has to load, and what becomes of transactions whose keys it could not load.
#include "core/write_step.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "support/manual_time.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

using Endings = std::vector<Ending>;

class WriteStepTest : public testing::Test, private ChangeSink {
 protected:
  // Every key is absent, and in this state unless it is called "fine".
  BatchResult decide(const Batch& batch, Slot::State state = Slot::State::loaded, int passes = 1) {
    const std::vector<std::uint32_t> order = step_order(batch);
    WriteStep step(batch, order);
    for (Slot& slot : step.slots()) slot.state = slot.key->text() == "fine" ? Slot::State::loaded : state;
    BatchResult result(batch);
    RecordSource nothing;
    for (int pass = 0; pass < passes; ++pass) step.decide({.now_ms = epoch_ms}, nothing, *this, result);
    return result;
  }
  static Script writing(const std::string& name, std::size_t bytes) {
    return script({name}, [bytes](TransactionView& view) {
      view.put(0, text_value(std::string(bytes, 'x')), std::nullopt, TransactionView::Write::replacement);
      if (view.writes_too_much()) return "too much";
      view.commit();
      return "written";
    });
  }

  std::vector<std::string> changes_;

 private:
  void add_change(std::string_view name, const Record&, std::string_view bytes) override {
    changes_.push_back(std::string(name) + "=" + std::string(bytes));
  }
  void add_expiry(std::string_view, const Version&, std::uint64_t) override {}
  void add_message(const ChannelMessage&) override {}
};

TEST_F(WriteStepTest, SlotsAreInKeyOrderAndLoadsInTheOrderOfNeed) {
  const Script first = total_of({"c", "b", "c"});
  first->keys[1].with_value = false;
  const Batch batch{{put("a", "1", 1)}, {first, total_of({"b"})}};
  const std::vector<std::uint32_t> order = step_order(batch);
  WriteStep step(batch, order);
  std::string slots;
  for (const Slot& slot : step.slots()) slots += slot.key->text();
  std::string loads;
  for (const auto& [slot, with_value] : step.loads()) loads += slot->key->text() + (with_value ? "+" : "-");
  EXPECT_EQ(slots, "abc");
  EXPECT_EQ(loads, "c+b-b+");
  EXPECT_TRUE(step.spans_keys());
}

TEST_F(WriteStepTest, TransactionsComeAfterAllMutationsAndInTheirOrder) {
  decide({{put("k", "20", 9), put("k", "10", 8)}, {increment("k"), transfer("k", "other")}});
  EXPECT_EQ(changes_, (std::vector<std::string>{"k=10", "k=20", "k=21", "k=20", "other=1"}));
}

// On SQL, a script that opens one key after the other runs once for each, and its client pays for all of that.
TEST_F(WriteStepTest, TheTimeOfATransactionIncludesAllItsPasses) {
  ManualTime time;
  const auto slow = [&time](TransactionView&) {
    time.pass(std::chrono::milliseconds(2));
    return "done";
  };
  Batch batch{{}, {script({"fine"}, slow)}};
  batch.time = &time;
  EXPECT_EQ(decide(batch, Slot::State::loaded, 3).run_times.front(), std::chrono::milliseconds(6));
}

TEST_F(WriteStepTest, WhenTheBatchHasWrittenEnoughTheOthersWait) {
  const Script last = writing("c", 1);
  EXPECT_EQ(decide({{}, {writing("a", 6), writing("b", 6), last}, 10}).endings,
            (Endings{Ending::done, Ending::done, Ending::postponed}));
  EXPECT_EQ(last->runs, 0);
}

TEST_F(WriteStepTest, ATransactionLearnsThatItWritesTooMuch) {
  const Script over = writing("a", 11);
  const Script exact = writing("b", 10);
  decide({{}, {over, exact}, 10});
  EXPECT_EQ(over->answer, "too much");
  EXPECT_EQ(exact->answer, "written");
  EXPECT_EQ(changes_.size(), 1U);
}

TEST_F(WriteStepTest, OnlyTheFirstTransactionCanReadTooMuch) {
  EXPECT_EQ(decide({{}, {increment("a"), increment("b"), increment("fine")}}, Slot::State::not_loaded).endings,
            (Endings{Ending::reads_too_much, Ending::postponed, Ending::done}));
}

TEST_F(WriteStepTest, OneBadKeyStopsAWholeTransactionAndNoOther) {
  const Batch batch{{}, {transfer("fine", "bad"), increment("fine")}};
  EXPECT_EQ(decide(batch, Slot::State::damaged).endings, (Endings{Ending::damaged, Ending::done}));
  EXPECT_EQ(decide(batch, Slot::State::locked).endings, (Endings{Ending::locked, Ending::done}));
  EXPECT_EQ(changes_, (std::vector<std::string>{"fine=1", "fine=1"}));
}

}  // namespace
}  // namespace armazem::test
