#include "adapters/rocksdb/write/reserve_rules.h"

#include <gtest/gtest.h>

#include <initializer_list>

namespace armazem::rocks {
namespace {

using Kind = Footprint::Kind;

struct KeyChange {
  std::optional<ValueOutline> before;
  std::optional<ValueOutline> after;
};

constexpr KeyChange members(Shape shape, std::uint64_t before, std::uint64_t after) {
  const auto outline = [shape](std::uint64_t count) {
    return count == 0 ? std::nullopt : std::optional(ValueOutline{shape, count});
  };
  return {outline(before), outline(after)};
}

constexpr KeyChange pop = members(Shape::list, 9, 8);
constexpr KeyChange push = members(Shape::list, 8, 9);
constexpr KeyChange event = members(Shape::stream, 1, 2);
constexpr KeyChange new_hash = members(Shape::hash, 0, 1);
constexpr KeyChange expiring_string{std::nullopt, ValueOutline{.expires = true}};

Footprint footprint(std::initializer_list<KeyChange> changes, std::uint64_t added = 100, std::uint64_t removed = 0) {
  Footprint made;
  for (const KeyChange& change : changes) made.add_key(change.before, change.after);
  made.add_bytes(removed, added);
  return made;
}

TEST(Footprint, ProducersPush) {
  EXPECT_EQ(footprint({push}).kind(), Kind::push);
  EXPECT_EQ(footprint({event}).kind(), Kind::push);
  EXPECT_EQ(footprint({{std::nullopt, ValueOutline()}}).kind(), Kind::push);
  EXPECT_EQ(footprint({new_hash, members(Shape::sorted_set, 1, 2), event}).kind(), Kind::push) << "a delayed job";
}

TEST(Footprint, WorkersDoNot) {
  EXPECT_EQ(footprint({pop, push, expiring_string, event}).kind(), Kind::removal);
  EXPECT_EQ(footprint({members(Shape::list, 1, 0), push}).kind(), Kind::removal);
  EXPECT_EQ(footprint({new_hash, members(Shape::sorted_set, 0, 1)}, 5'000).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({members(Shape::hash, 5, 6), event}).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({{std::nullopt, ValueOutline{.is_edit = true}}}).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({expiring_string}).kind(), Kind::bookkeeping);
}

TEST(Footprint, AJobLeavesTheStoreOnlyIfNothingElseKeepsOrEndsIt) {
  EXPECT_EQ(footprint({pop}).taken(), Taken::out_of_store);
  EXPECT_EQ(footprint({members(Shape::sorted_set, 1, 0), expiring_string}).taken(), Taken::out_of_store);
  EXPECT_EQ(footprint({pop, push}).taken(), Taken::within_store);
  EXPECT_EQ(footprint({pop, members(Shape::hash, 5, 0)}).taken(), Taken::within_store);
  EXPECT_EQ(footprint({push, new_hash}).taken(), Taken::nothing);
}

TEST(ReserveRules, OnlyWorkersCanStopTheHandingOutAndThenStillHaveRoom) {
  ReserveRules rules(32'000);
  for (const Footprint& one : {footprint({push}), footprint({new_hash}), footprint({pop, push})}) {
    while (rules.admits(one, PutsBack::perhaps)) rules.charge(one);
  }
  EXPECT_TRUE(rules.admits_handing_out());
  while (rules.admits_handing_out()) rules.charge(footprint({push}));
  EXPECT_TRUE(rules.admits(footprint({push}, 3'900), PutsBack::yes));
  EXPECT_FALSE(rules.admits(footprint({push}, 4'000), PutsBack::yes));
  rules.limit_growth(12'000);
  EXPECT_TRUE(rules.admits_handing_out());
}

TEST(ReserveRules, EachKindLeavesRoomForTheNext) {
  ReserveRules rules(32'000);
  const auto count_admitted = [&rules](const Footprint& one) {
    int count = 0;
    for (; count < 100 && rules.admits(one); ++count) rules.charge(one);
    return count;
  };
  EXPECT_EQ(count_admitted(footprint({push}, 1)), 0);
  EXPECT_EQ(count_admitted(footprint({expiring_string}, 1'000)), 1);
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 3);
  EXPECT_EQ(count_admitted(footprint({pop, push}, 1'000)), 4);
  EXPECT_EQ(count_admitted(footprint({pop}, 0, 60)), 100);
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 2);
  rules.reset();
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 4);
}

}  // namespace
}  // namespace armazem::rocks
