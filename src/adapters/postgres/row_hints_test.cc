#include "adapters/postgres/row_hints.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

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

TEST_F(RowHintsTest, ACollectionGetsItsLastUsedPagesAndItsNewest) {
  const Head head{{'a'}, 10, {{3, 100}}};
  declare({"queue"});
  slots_.front().record.emplace().value = {head.encode(), std::string(list_content_type), ValueForm::paged};
  EXPECT_TRUE(hints_.guess(slots_).pages.empty());
  Workspace workspace(slots_, nothing_);
  workspace.add_page({head.id, 3}, "root");
  workspace.remove(workspace.add_page({head.id, 4}, "emptied"));
  hints_.learn(slots_, workspace);
  EXPECT_EQ(hints_.guess(slots_).pages, (std::vector<PageName>{{head.id, 9}, {head.id, 3}}));
}

}  // namespace
}  // namespace armazem
