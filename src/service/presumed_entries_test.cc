#include "service/presumed_entries.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

using Ids = std::vector<PresumedEntries::Id>;

void expect_decided(PresumedEntries& entries, const Ids& erased, const Ids& given_back) {
  Ids to_erase;
  Ids to_give_back;
  entries.take_decided(to_erase, to_give_back);
  EXPECT_EQ(to_erase, erased);
  EXPECT_EQ(to_give_back, given_back);
}

TEST(PresumedEntries, OnlyCopiesBetweenThePopAndItsPresumptionHoldAnEntry) {
  PresumedEntries entries;
  entries.begin_copy(1);
  entries.begin_copy(3);
  entries.add(2, 3);
  entries.begin_copy(4);
  expect_decided(entries, {}, {});
  entries.end_copy(3, false);
  expect_decided(entries, {2}, {});
  EXPECT_TRUE(entries.empty());
}

TEST(PresumedEntries, AFailedCopyReturnsOnlyEarlierPops) {
  PresumedEntries entries;
  entries.begin_copy(3);
  entries.add(1, 3);
  entries.end_copy(3, true);
  entries.add(2, 4);
  entries.add(4, 4);
  expect_decided(entries, {4}, {1, 2});
}

}  // namespace
}  // namespace armazem
