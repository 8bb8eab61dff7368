#include "adapters/postgres/row_hints.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

using Names = std::vector<std::string>;

class RowHintsTest : public testing::Test {
 protected:
  void declare(const std::vector<std::string>& names) {
    keys_.clear();
    for (const std::string& name : names) keys_.push_back(Key::parse(name).value());
    slots_.assign(keys_.size(), {});
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      slots_[i].key = &keys_[i];
      slots_[i].wants_value = true;
    }
  }
  void load(const Head& head) {
    slots_.front().record.emplace().value = {head.encode(), std::string(list_content_type), ValueForm::paged};
  }
  // Stands for a batch that opens these keys.
  void open(const Names& names) {
    Workspace workspace(slots_, nothing_);
    for (const std::string& name : names) workspace.open(Key::parse(name).value());
    hints_.learn(slots_, workspace);
  }
  Names guessed_keys() {
    Names names;
    for (const Key& key : hints_.guess(slots_).keys) names.push_back(key.text());
    return names;
  }

  std::vector<Key> keys_;
  std::vector<Slot> slots_;
  RecordSource nothing_;
  RowHints hints_;
};

TEST_F(RowHintsTest, ASuffixCarriesOverToOtherIdsOfItsFolder) {
  declare({"jobs:17", "jobs:wait"});
  Workspace workspace(slots_, nothing_);
  for (const char* const name : {"jobs:17:lock", "jobs:17:42", "jobs:99:logs", "jobs:wait:size", "plain", "7"}) {
    workspace.open(Key::parse(name).value());
  }
  hints_.learn(slots_, workspace);
  declare({"jobs:18", "jobs:19", "jobs:19:lock", "jobs:" + std::string(1'019, '9'), "jobs:wait", "users:18"});
  EXPECT_EQ(hints_.guess(slots_).keys, std::vector{Key::parse("jobs:18:lock").value()});
}

TEST_F(RowHintsTest, ACollectionGetsItsLastUsedPagesAndThoseAfterTheRemovedOnes) {
  Head head{{'a'}, 7, {{3, 100}}};
  declare({"queue"});
  load(head);
  EXPECT_TRUE(hints_.guess(slots_).pages.empty());
  Workspace workspace(slots_, nothing_);
  workspace.add_page({head.id, 3}, "root");
  workspace.remove(workspace.add_page({head.id, 4}, "emptied"));
  hints_.learn(slots_, workspace);
  EXPECT_TRUE(hints_.newest_pages(slots_).empty());

  declare({"queue"});
  EXPECT_EQ(hints_.guess(slots_).pages, (std::vector<PageName>{{head.id, 3}, {head.id, 5}, {head.id, 6}}));
  head.next_page = 10;
  load(head);
  EXPECT_EQ(hints_.newest_pages(slots_), (std::vector<PageName>{{head.id, 9}}));
  for (int batches = 0; batches < 3; ++batches) open({});
  EXPECT_TRUE(hints_.guess(slots_).pages.empty());
}

TEST_F(RowHintsTest, NumbersAreReadAheadOnlyWhileBatchesGoOnWithThem) {
  declare({"jobs:id"});
  open({"jobs:8", "jobs:8:lock"});
  EXPECT_EQ(guessed_keys(), Names{});
  open({"jobs:10", "jobs:9", "jobs:9:lock", "jobs:10:lock"});
  const Names next{"jobs:11", "jobs:11:lock", "jobs:12", "jobs:12:lock"};
  EXPECT_EQ(guessed_keys(), next);
  declare({"mails:id"});
  EXPECT_EQ(guessed_keys(), Names{});
  declare({"jobs:id"});
  EXPECT_EQ(guessed_keys(), next);
  EXPECT_EQ(guessed_keys(), Names{});
}

TEST_F(RowHintsTest, ProducersAndWorkersHaveTheirOwnNumbers) {
  declare({"jobs:id"});
  open({"jobs:5", "jobs:5:lock", "jobs:900"});
  open({"jobs:6", "jobs:6:lock", "jobs:901"});
  EXPECT_EQ(guessed_keys(), (Names{"jobs:7", "jobs:7:lock", "jobs:902"}));
}

TEST_F(RowHintsTest, WhatNoCounterGivesIsNotReadAhead) {
  declare({"jobs:id"});
  open({"jobs:", "jobs:007", "jobs:18446744073709551614", "jobs:1x", "jobs:-2", "jobs:40"});
  open({"jobs:", "jobs:008", "jobs:18446744073709551615", "jobs:2x", "jobs:-1", "jobs:42"});
  EXPECT_EQ(guessed_keys(), Names{});
}

TEST_F(RowHintsTest, ALongSeriesIsReadAheadOnlyInPart) {
  declare({"jobs:id"});
  open({"jobs:1"});
  Names names;
  for (int number = 2; number < 5'000; ++number) names.push_back("jobs:" + std::to_string(number));
  open(names);
  EXPECT_EQ(guessed_keys().size(), 512U);
}

}  // namespace
}  // namespace armazem
