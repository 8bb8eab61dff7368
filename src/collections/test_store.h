// A store for the tests of collections. It runs real write steps and the real sweep on a map, and can answer "later".
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "core/page.h"
#include "core/sweep.h"
#include "core/write_step.h"
#include "support/scripted_transaction.h"

namespace armazem::test {

class TestStore final : private RecordSource, private ChangeSink {
 public:
  explicit TestStore(std::uint64_t seed, std::size_t page_bytes = limits::page_bytes_min)
      : random_(seed), page_bytes_(page_bytes) {}

  std::map<std::string, Record> records;
  std::set<std::string> dropped;  // These pages wait for the sweep.
  unsigned later_percent = 0;  // This share of keys and pages needs another pass.
  bool has_sized_heads = true;  // Older stores have heads without sizes.
  int passes = 0;  // The last batch took this many.
  std::vector<std::string> logged;
  std::vector<std::string> logged_values;  // Each has the bytes of the value, or is "head".

  std::vector<Ending> write(const std::vector<Script>& transactions, std::vector<Mutation> mutations = {}) {
    Batch batch{std::move(mutations), {transactions.begin(), transactions.end()}};
    batch.page_bytes = page_bytes_;
    for (const Script& transaction : transactions) {
      transaction->seed = random_();
      transaction->not_before = Tick::from_ms(++now_ms_);
    }
    const std::vector<std::uint32_t> order = step_order(batch);
    fetched_.clear();
    for (passes = 1;; ++passes) {
      logged.clear();
      logged_values.clear();
      WriteStep step(batch, order);
      for (Slot& slot : step.slots()) fill(slot);
      BatchResult result(batch);
      if (step.decide({.now_ms = now_ms_}, *this, *this, result)) {
        commit(step.workspace());
        return result.endings;
      }
      fetched_.merge(wanted_);
      wanted_.clear();
    }
  }

  // Runs the body on the key "c", commits, and returns its answer.
  std::string run(const ScriptedTransaction::Body& body, Ending expected = Ending::done) {
    const Script one = script({"c"}, [&body](TransactionView& view) {
      std::string answer = body(view);
      view.commit();
      return answer;
    });
    EXPECT_EQ(write({one}).front(), expected);
    return one->answer;
  }

  // One call is one commit of a real store, so a crash can come between any two.
  void sweep_one_page() {
    if (dropped.empty()) return;
    const std::string name = dropped.extract(dropped.begin()).value();
    const Swept swept = sweep(name, records.at(name), place_of_dropped_page(now_ms_), {now_ms_, now_ms_});
    EXPECT_EQ(swept.action, Swept::Action::remove);
    records.erase(name);
    for (const Key& page : swept.removed_pages) EXPECT_EQ(records.erase(page.text()), 1U);
    for (const Key& page : swept.dropped_pages) dropped.insert(page.text());
  }

  [[nodiscard]] std::vector<std::string> pages() const {
    std::vector<std::string> names;
    for (const auto& [name, record] : records) {
      if (PageName::of_key(name)) names.push_back(name);
    }
    return names;
  }

  // Each page must lie below exactly one head or dropped page.
  void expect_one_owner_for_each_page() const {
    std::vector<std::string> owned;
    for (const std::string& name : dropped) add_subtree(PageName::of_key(name).value(), owned);
    for (const auto& [name, record] : records) {
      if (record.value.form != ValueForm::paged || PageName::of_key(name)) continue;
      const Head head = Head::decode(record.value.bytes).value();
      for (const TreeRoot& root : head.trees) add_subtree({head.id, root.page}, owned);
    }
    std::ranges::sort(owned);
    EXPECT_TRUE(owned == pages()) << owned.size() << " are owned, " << pages().size() << " are stored";
  }

 private:
  // NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
  void add_subtree(const PageName& name, std::vector<std::string>& owned) const {
    const std::string& bytes = records.at(owned.emplace_back(name.key().text())).value.bytes;
    ASSERT_TRUE(is_well_formed_page(bytes));
    const PageView page(bytes);
    if (page.is_leaf() && page.size() > 1) {
      EXPECT_LE(bytes.size(), page_bytes_);
    }
    for (std::size_t i = 0; i < page.size() && !page.is_leaf(); ++i) {
      add_subtree({name.collection, page.child(i).number}, owned);
    }
  }

  bool is_at_hand(const std::string& name) {
    if (fetched_.contains(name)) return true;
    const bool is_late = random_() % 100 < later_percent;
    (is_late ? wanted_ : fetched_).insert(name);
    return !is_late;
  }
  void fill(Slot& slot) {
    slot.state = Slot::State::loaded;
    slot.has_value = true;
    if (const auto found = records.find(slot.key->text()); found != records.end()) slot.record = found->second;
  }
  void load_record(Slot& slot) override {
    if (is_at_hand(slot.key->text())) fill(slot);
  }
  void load_page(PageSlot& page) override {
    const std::string name = page.name.key().text();
    if (!is_at_hand(name)) return;
    const auto found = records.find(name);
    page.state = found != records.end() ? Slot::State::loaded : Slot::State::damaged;
    if (found != records.end()) page.bytes = found->second.value.bytes;
  }
  void add_change(std::string_view key, const Record& record, std::string_view bytes) override {
    logged_values.emplace_back(record.value.form == ValueForm::paged ? "head" : bytes);
    logged.emplace_back(key);
  }
  void add_expiry(std::string_view /*key*/, const Version& /*version*/, std::uint64_t /*expired_at_ms*/) override {}
  void add_message(const ChannelMessage& /*message*/) override {}

  void commit(Workspace& workspace) {
    workspace.for_each_slot([this](const Slot& slot) {
      if (!slot.changed) return;
      Record& record = records[slot.key->text()] = slot.record.value();
      record.value.bytes = slot.bytes();
      if (has_sized_heads || record.value.form != ValueForm::paged) return;
      Head head = Head::decode(record.value.bytes).value();
      head.has_sizes = false;
      record.value.bytes = head.encode();
    });
    workspace.for_each_page([this](const PageSlot& page) {
      const std::string name = page.name.key().text();
      if (page.fate == PageSlot::Fate::removed) {
        EXPECT_EQ(records.erase(name), page.is_new ? 0U : 1U);
      } else if (page.changed) {
        EXPECT_EQ(records.contains(name), !page.is_new);
        (records[name] = record_of_page(page, now_ms_)).value.bytes = page.bytes;
      }
      if (page.fate == PageSlot::Fate::dropped) dropped.insert(name);
    });
  }

  std::mt19937_64 random_;
  const std::size_t page_bytes_;
  std::uint64_t now_ms_ = epoch_ms;
  std::set<std::string> fetched_;
  std::set<std::string> wanted_;
};

}  // namespace armazem::test
