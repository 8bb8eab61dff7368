// The check of trees, on pages that are made by hand and then damaged in one way each.
#include "collections/tree_check.h"

#include <gtest/gtest.h>

#include <initializer_list>

#include "collections/name_hash.h"
#include "collections/stream.h"

namespace armazem {
namespace {

using LeafEntries = std::vector<std::pair<std::string, std::string>>;
using InnerEntries = std::vector<std::pair<std::string, PageChild>>;

class TreeCheckTest : public testing::Test {
 protected:
  void put_leaf(std::uint64_t number, const LeafEntries& entries) {
    std::string& page = pages_[key_of(number)] = empty_page(0);
    for (const auto& [key, value] : entries) insert_entry(page, PageView(page).size(), {key, value});
  }
  void put_inner(std::uint64_t number, unsigned level, const InnerEntries& children) {
    std::string& page = pages_[key_of(number)] = empty_page(level);
    for (const auto& [key, child] : children) insert_child(page, PageView(page).size(), key, child);
  }
  void put_head(const std::string& key, Shape shape, std::initializer_list<TreeRoot> trees) {
    heads_[key] = {Head{id_, 100, trees}.encode(), std::string(row_of(shape).content_type), ValueForm::paged};
  }

  // Page 1 is above 2 and 3. Page 2 is above the leaves 4 and 5, and page 3 above the leaf 6.
  void put_list(const std::string& key = "list") {
    put_head(key, Shape::list, {{1, 4}});
    put_inner(1, 2, {{"", {2, 3}}, {"", {3, 1}}});
    put_inner(2, 1, {{"", {4, 2}}, {"", {5, 1}}});
    put_inner(3, 1, {{"", {6, 1}}});
    put_leaf(4, {{"", "a"}, {"", "b"}});
    put_leaf(5, {{"", "c"}});
    put_leaf(6, {{"", "d"}});
  }
  // Page 1 is above two leaves. Returns their keys.
  std::pair<std::string, std::string> put_hash() {
    std::string low = key_of_name(id_, Shape::hash, std::string(100, 'a'));
    std::string high = key_of_name(id_, Shape::hash, std::string(100, 'b'));
    if (low > high) std::swap(low, high);
    put_head("hash", Shape::hash, {{1, 2}});
    put_inner(1, 1, {{"", {2, 0}}, {high, {3, 0}}});
    put_leaf(2, {{low, "1"}});
    put_leaf(3, {{high, "2"}});
    return {low, high};
  }
  void put_sorted_set(double score_by_name, double score_by_rank) {
    const auto text = [](double score) { return std::string(score_bytes(score).data(), sizeof(ScoreBytes)); };
    put_head("zset", Shape::sorted_set, {{1, 1}, {2, 1}});
    put_leaf(1, {{key_of_name(id_, Shape::sorted_set, "m"), text(score_by_name)}});
    put_leaf(2, {{text(score_by_rank) + "m", ""}});
  }
  // Its only entry is 5-0, which is pending for the consumer "c".
  void put_stream(StreamId last_id, const std::string& consumer_in_index) {
    const auto leaf_entry = [](const StreamMember& member) {
      const EncodedMember encoded = encode_stream_member(member);
      return std::pair(encoded.name, encoded.value);
    };
    const StreamId id{5, 0};
    const Head head{id_, 100, {{1, 1}, {2, 1}, {3, 1}}, encode_stream_member(StreamState{last_id, {}, 1}).value};
    heads_["stream"] = {head.encode(), std::string(stream_content_type), ValueForm::paged};
    put_leaf(1, {leaf_entry(StreamEntry{id, "\1f\1v"})});
    put_leaf(2, {leaf_entry(PendingEntry{"g", id, "c", 1, 1})});
    put_leaf(3, {{Stream::index_name({"g", id, consumer_in_index, 1, 1}), ""}});
  }

  [[nodiscard]] std::string key_of(std::uint64_t number) const { return PageName{id_, number}.key().text(); }
  [[nodiscard]] TreeReport check() const {
    TreeCheck walk;
    for (const auto& [key, head] : heads_) walk.add_head(key, head.content_type, head.bytes);
    for (const std::string& key : placed_) walk.add_place(key);
    for (const auto& [key, bytes] : pages_) walk.add_page(key, bytes);
    return walk.finish();
  }
  [[nodiscard]] std::string damage() const {
    std::string text;
    for (const TreeReport::Damage& one : check().damage) text += one.key + ": " + one.what;
    return text;
  }

  CollectionId id_{'1'};
  std::map<std::string, Value> heads_;
  std::map<std::string, std::string> pages_;
  std::vector<std::string> placed_;
};

TEST_F(TreeCheckTest, WholeCollectionsHaveNoFinding) {
  put_list();
  id_ = {'2'};
  put_hash();
  id_ = {'\xF0'};
  put_sorted_set(1.5, 1.5);
  placed_ = {"list"};  // This is the place of an expiry.
  const TreeReport report = check();
  EXPECT_EQ(damage(), "");
  EXPECT_EQ(report.collections, 3U);
  EXPECT_EQ(report.pages, 11U);
  EXPECT_EQ(report.dropped_pages + report.pages_without_owner, 0U);
}

TEST_F(TreeCheckTest, PagesHaveAnOwnerDuringEachStepOfTheirCleanUp) {
  put_list();
  heads_.clear();
  EXPECT_EQ(check().pages_without_owner, 6U);
  placed_ = {key_of(1)};
  EXPECT_EQ(check().dropped_pages, 6U);
  pages_.erase(key_of(1));
  placed_ = {key_of(2), key_of(3)};
  EXPECT_EQ(check().dropped_pages, 5U);
  EXPECT_EQ(check().pages_without_owner, 0U);
  placed_ = {key_of(3)};
  EXPECT_EQ(check().pages_without_owner, 3U);
  EXPECT_EQ(damage(), "");
}

TEST_F(TreeCheckTest, ASubtreeThatWasTrimmedOffNeedsAPlace) {
  put_list();
  put_head("list", Shape::list, {{2, 3}});
  pages_.erase(key_of(1));
  EXPECT_EQ(check().pages_without_owner, 2U);
  placed_ = {key_of(3)};
  EXPECT_EQ(check().pages_without_owner, 0U);
  EXPECT_EQ(damage(), "");
}

TEST_F(TreeCheckTest, FindsWhatIsWrongWithTheStructure) {
  put_list();
  pages_.erase(key_of(5));
  EXPECT_EQ(damage(), "list: page 5 is missing");
  pages_[key_of(5)] = "no page";
  EXPECT_EQ(damage(), "list: page 5 is malformed");
  put_leaf(5, {{"", "c"}, {"", "more"}});
  EXPECT_EQ(damage(), "list: page 2 has a wrong count");
  put_leaf(5, {{"key", "c"}});
  EXPECT_EQ(damage(), "list: page 5 has an entry that does not fit its tree");
  put_inner(5, 1, {{"", {1, 1}}});
  EXPECT_EQ(damage(), "list: page 5 is on the wrong level");
  put_list();
  put_inner(3, 1, {{"", {5, 1}}});
  EXPECT_EQ(damage(), "list: page 5 has two parents");
  put_list();
  placed_ = {key_of(3)};
  EXPECT_EQ(damage(), "list: page 3 is in use, and the sweep will remove it");
  placed_.clear();
  put_leaf(100, {{"", "e"}});
  EXPECT_EQ(damage(), "list: page 100 has a number that the head has not given out");
}

TEST_F(TreeCheckTest, FindsWhatIsWrongWithAHead) {
  put_list();
  put_head("list", Shape::list, {{1, 5}});
  EXPECT_EQ(damage(), "list: page 1 has another number of members below it than the head says");
  put_head("list", Shape::sorted_set, {{1, 4}});
  EXPECT_EQ(damage(), "list: its head is malformed");
  put_list();
  put_list("twin");
  EXPECT_EQ(damage(), "twin: another key has the same pages");
  heads_.erase("twin");
  pages_.clear();
  EXPECT_EQ(damage(), "list: all its pages are missing");
}

TEST_F(TreeCheckTest, FindsMembersThatASearchWouldMiss) {
  const auto [low, high] = put_hash();
  put_leaf(3, {{low, "1"}});
  EXPECT_EQ(damage(), "hash: page 3 has members that no search would find there");
  put_leaf(3, {{high + "x", "2"}});
  EXPECT_EQ(damage(), "hash: page 3 has an entry that does not fit its tree");
  put_hash();
  put_inner(1, 1, {{"", {2, 0}}, {std::string(1, '\0'), {3, 0}}});
  EXPECT_EQ(damage(), "hash: page 2 has members that no search would find there");
}

TEST_F(TreeCheckTest, BothTreesOfASortedSetMustAgree) {
  put_sorted_set(1, 2);
  EXPECT_EQ(damage(), "zset: page 2 has other members or scores below it than the tree of names");
}

TEST_F(TreeCheckTest, TheTreesAndTheStateOfAStreamMustAgree) {
  put_stream({5, 0}, "c");
  EXPECT_EQ(damage(), "");
  put_stream({4, 0}, "c");
  EXPECT_EQ(damage(), "stream: page 1 has an entry that does not fit its tree");
  put_stream({5, 0}, "other");
  EXPECT_EQ(damage(), "stream: page 2 has other pending entries below it than the index of consumers");
}

TEST_F(TreeCheckTest, CountsAllDamageAndNamesTheFirst) {
  for (int i = 0; i < 25; ++i) heads_[std::to_string(i)] = {"?", std::string(list_content_type), ValueForm::paged};
  EXPECT_EQ(check().damaged_collections, 25U);
  EXPECT_EQ(check().damage.size(), TreeReport::named_max);
}

}  // namespace
}  // namespace armazem
