// What the paged form promises besides right answers: full pages, few passes, stable cursors, and errors for damage.
#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <string>

#include "collections/any_shape.h"
#include "collections/list.h"
#include "collections/members.h"
#include "collections/name_hash.h"
#include "collections/test_store.h"

namespace armazem::test {
namespace {

std::string element_number(int number) { return "element " + std::to_string(1'000'000 + number); }

void fill(TestStore& store, Shape shape, int count) {
  store.run([shape, count](TransactionView& view) {
    const ScoreBytes score = score_bytes(1);
    std::vector<std::string> names;
    names.reserve(static_cast<std::size_t>(count));
    Collection members;
    for (int i = 0; i < count; ++i) {
      members.push_back({names.emplace_back(element_number(i))});
      if (shape == Shape::sorted_set) members.back().value = {score.data(), score.size()};
    }
    EXPECT_TRUE(add_members(view, 0, shape, members));
    return "";
  });
}

Script pop_front() {
  return script({"c"}, [](TransactionView& view) {
    List list(view, 0);
    const Collection first = list.read({0, 1});
    std::string answer(first.empty() ? "" : first.front().name);
    list.erase({0, 1});
    list.save();
    view.commit();
    return answer;
  });
}

// These are from the paper's reference vectors: the key is 00 to 0F, and the message counts from 00.
TEST(NameHash, IsSipHash) {
  CollectionId key{};
  std::iota(key.begin(), key.end(), 0);
  EXPECT_EQ(sip_hash(key, ""), 0x726F'DB47'DD0E'0E31U);
  EXPECT_EQ(sip_hash(key, {key.data(), 15}), 0xA129'CA61'49BE'45E5U);
  EXPECT_EQ(key_of_name(key, Shape::hash, ""), "\x72\x6F\xDB\x47\xDD");
}

TEST(NameHash, ASortedSetAddsTheLastTwoBytes) {
  CollectionId key{};
  std::iota(key.begin(), key.end(), 0);
  EXPECT_EQ(key_of_name(key, Shape::sorted_set, ""), "\x72\x6F\xDB\x47\xDD");
  EXPECT_EQ(key_of_name(key, Shape::sorted_set, "\xFF"), "\x72\x6F\xDB\x48\xDC\xFF");
  const std::string stem(key.data(), 15);
  EXPECT_EQ(key_of_name(key, Shape::sorted_set, stem + "\x01\x02"), "\xA1\x29\xCA\x62\x4B" + stem + "\x01\x02");
}

TEST(Paging, BeginsAboveTheFlatLimits) {
  for (const Shape shape : {Shape::hash, Shape::set, Shape::list, Shape::sorted_set}) {
    for (const int count : {128, 129}) {
      TestStore store(1, limits::page_bytes_default);
      fill(store, shape, count);
      EXPECT_EQ(store.records.at("c").value.form == ValueForm::paged, count == 129) << row_of(shape).name;
    }
  }
}

TEST(Paging, AQueueLeavesFullPages) {
  TestStore store(1, limits::page_bytes_default);
  fill(store, Shape::list, 20'000);
  const std::size_t full_leaves = 20'000 * stored_bytes({{}, element_number(0)}) / limits::page_bytes_default;
  EXPECT_LT(store.pages().size(), full_leaves + full_leaves / 20);
}

TEST(Paging, ABatchOfPopsNeedsOnePassForEachLevelAndOneEntryInTheLog) {
  TestStore store(1, limits::page_bytes_default);
  fill(store, Shape::list, 20'000);
  store.later_percent = 100;
  std::vector<Script> pops(500);
  std::ranges::generate(pops, pop_front);
  store.write(pops);
  EXPECT_EQ(pops.back()->answer, element_number(499));
  EXPECT_EQ(store.passes, 4);
  EXPECT_EQ(store.logged, std::vector<std::string>{"c"});
}

TEST(Paging, TrimmingAndDeletingReadOnlyTheEdges) {
  TestStore store(1);
  fill(store, Shape::list, 5'000);
  std::size_t touched = 0;
  store.run([&touched](TransactionView& view) {
    List list(view, 0);
    list.erase({10, 4'980});
    list.save();
    view.workspace().for_each_page([&touched](const PageSlot& page) { touched += page.bytes.empty() ? 0 : 1; });
    return "";
  });
  EXPECT_LT(touched, 16U);
  store.run([](TransactionView& view) {
    view.remove(0);
    EXPECT_EQ(view.workspace().loaded_bytes(), 0U);
    return "";
  });
  store.expect_one_owner_for_each_page();
}

TEST(Paging, AScanFindsEveryMemberThatStaysOnce) {
  TestStore store(1);
  fill(store, Shape::set, 1'000);
  store.later_percent = 100;
  std::multiset<std::string> found;
  std::uint64_t cursor = 0;
  for (int round = 0; round == 0 || cursor != 0; ++round) {
    std::vector<std::string> names;
    cursor = std::stoull(store.run([&](TransactionView& view) {
      Members set(view, 0, Shape::set);
      const MemberPage page = set.scan(cursor, 10);
      names.clear();
      for (const CollectionMember& member : page.members) names.emplace_back(member.name);
      const std::string added = "added " + std::to_string(round);
      set.put({{added}});
      set.save();
      return std::to_string(page.cursor);
    }));
    EXPECT_LE(names.size(), 11U);
    found.insert(names.begin(), names.end());
  }
  for (int i = 0; i < 1'000; ++i) EXPECT_EQ(found.count(element_number(i)), 1U);
}

// The last leaf of these sets has few members.
TEST(Paging, PicksDifferentMembersAndEachAboutAsOften) {
  TestStore store(1, limits::page_bytes_default);
  fill(store, Shape::set, 228);
  store.later_percent = 50;
  std::map<std::string, int> picks;
  for (int round = 0; round < 400; ++round) {
    std::set<std::string> picked;
    store.run([&picked](TransactionView& view) {
      picked.clear();
      for (const CollectionMember& member : Members(view, 0, Shape::set).pick(20)) picked.emplace(member.name);
      return "";
    });
    ASSERT_EQ(picked.size(), 20U);
    for (const std::string& name : picked) ++picks[name];
  }
  EXPECT_GT(picks.size(), 220U);
  for (const auto& [name, count] : picks) EXPECT_LT(count, 150) << "The mean is 35.";
}

TEST(Paging, ADamagedPageIsAnErrorAndTheKeyCanStillBeDeleted) {
  const auto read_all = [](TransactionView& view) { return std::to_string(all_members(view, 0).size()); };
  for (const Shape shape : {Shape::set, Shape::list}) {
    TestStore store(1);
    fill(store, shape, 60);
    for (const std::string& name : store.pages()) {
      const Record whole = store.records.at(name);
      std::string& bytes = store.records.at(name).value.bytes;
      bytes.pop_back();
      store.run(read_all, Ending::damaged);
      bytes = whole.value.bytes;
      ++bytes.front();  // This is its level.
      store.run(read_all, Ending::damaged);
      bytes = whole.value.bytes;
      erase_entries(bytes, 0, 1);
      store.run(read_all, Ending::damaged);
      store.records.erase(name);
      store.run(read_all, Ending::damaged);
      store.records[name] = whole;
    }
    EXPECT_EQ(store.run(read_all), "60");
    store.records.at("c").value.bytes.pop_back();
    store.run(read_all, Ending::damaged);
    store.run([](TransactionView& view) { return view.remove(0), ""; });
    EXPECT_TRUE(store.records.at("c").tombstone);
  }
}

}  // namespace
}  // namespace armazem::test
