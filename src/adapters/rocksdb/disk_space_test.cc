#include "adapters/rocksdb/disk_space.h"

#include <gtest/gtest.h>

namespace armazem::rocks {
namespace {

TEST(LargestCompaction, TakesAllOfLevelZeroWithTheNextLevel) {
  EXPECT_EQ(largest_compaction_bytes({{{"a", "b", 1}, {"y", "z", 2}}, {{"c", "d", 10}, {"e", "f", 20}}}), 33U);
  EXPECT_EQ(largest_compaction_bytes({{}, {}, {{"c", "d", 10}}}), 0U);
}

TEST(LargestCompaction, TakesAnotherTableWithAllThatItOverlaps) {
  const TableLevel lowest = {{"a", "b", 100}, {"c", "d", 200}, {"e", "f", 400}, {"g", "h", 500}};
  EXPECT_EQ(largest_compaction_bytes({{}, {{"a", "a", 1}, {"d", "e", 2}, {"h", "z", 4}}, lowest}), 602U);
}

}  // namespace
}  // namespace armazem::rocks
