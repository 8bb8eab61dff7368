// Writes: versions decide, and a fill token never survives one.
#include "contract/cache_contract.h"

namespace armazem::test {
namespace {

TEST_P(CacheContract, AWriteReplacesOnlyWhatIsOlder) {
  load("k", record_of("two", 2));
  EXPECT_EQ(read("k"), "two");
  write("k", record_of("one", 1));
  EXPECT_EQ(read("k"), "two");
  write("k", record_of("three", 3));
  EXPECT_EQ(read("k"), "three");
  write("k", tombstone_of(4));
  EXPECT_EQ(read("k"), "(absent)");
  write("k", record_of("three again", 3));
  EXPECT_EQ(read("k"), "(absent)");
  write("k", record_of("five", 5));
  EXPECT_EQ(read("k"), "five");
}

TEST_P(CacheContract, AnEqualVersionChangesNothing) {
  load("k", record_of("first", 5));
  write("k", record_of("same version", 5));
  EXPECT_EQ(read("k"), "first");
}

TEST_P(CacheContract, TheOpIdDecidesBetweenEqualTimes) {
  load("k", record_of("op 7", 1, 7));
  write("k", record_of("op 6", 1, 6));
  EXPECT_EQ(read("k"), "op 7");
  write("k", record_of("op 8", 1, 8));
  EXPECT_EQ(read("k"), "op 8");
}

// It may arrive late, after a newer entry was evicted.
TEST_P(CacheContract, AWriteCreatesNothing) {
  write("k", record_of("one", 1));
  EXPECT_EQ(read("k"), "(miss)");
}

// A late write would give an old value the number of the new generation.
TEST_P(CacheContract, AWriteDoesNotReplaceAnEntryOfAnotherGeneration) {
  load("k", record_of("one", 1));
  ++generation_.number;
  write("k", record_of("two", 2));
  EXPECT_EQ(read("k"), "(miss)");
}

TEST_P(CacheContract, AWriteWithoutARecordRemovesTheEntry) {
  load("k", record_of("two", 2));
  write("k", std::nullopt);
  EXPECT_EQ(read("k"), "(miss)");
  write("nothing there", std::nullopt);
  EXPECT_EQ(read("nothing there"), "(miss)");
}

TEST_P(CacheContract, EveryWriteDestroysAToken) {
  for (const std::optional<Record>& record : {std::optional(record_of("written", 2)), std::optional<Record>()}) {
    const FillToken token = token_of("k");
    write("k", record);
    EXPECT_FALSE(fill("k", record_of("read before", 1), token));
    EXPECT_EQ(read("k"), "(miss)");
  }
}

TEST_P(CacheContract, ABatchMayNameAKeyTwice) {
  load("doomed", record_of("one", 1));
  load("k", record_of("zero", 1, 1));
  const std::vector<CacheWrite> writes = {{key("k"), record_of("three", 3)},
                                          {key("doomed")},
                                          {key("doomed"), record_of("two", 2)},
                                          {key("k"), record_of("two", 2)}};
  ASSERT_TRUE(executor_.run(cache().write(generation_, writes, soon())).has_value());
  EXPECT_EQ(read("k"), "three");
  EXPECT_EQ(read("doomed"), "(miss)");
}

TEST_P(CacheContract, AnEmptyBatchIsNothing) {
  EXPECT_TRUE(executor_.run(cache().write(generation_, {}, soon())).has_value());
}

TEST_P(CacheContract, ABatchReachesEveryShard) {
  std::vector<CacheWrite> writes;
  for (int i = 0; i < 512; ++i) {
    load("k" + std::to_string(i), record_of("before", 1));
    writes.push_back({key("k" + std::to_string(i)), record_of("v" + std::to_string(i), 2)});
  }
  ASSERT_TRUE(executor_.run(cache().write(generation_, writes, soon())).has_value());
  for (int i = 0; i < 512; ++i) ASSERT_EQ(read("k" + std::to_string(i)), "v" + std::to_string(i));
}

// What is too large is not kept, but what was there before must go.
TEST_P(CacheContract, ARecordAboveTheBoundIsNotKept) {
  make({.entry_bytes_max = 100});
  load("k", record_of("small", 1));
  write("k", record_of(std::string(100, 'x'), 2));
  EXPECT_EQ(read("k"), std::string(100, 'x'));
  write("k", record_of(std::string(101, 'x'), 3));
  EXPECT_EQ(read("k"), "(miss)");
  EXPECT_FALSE(fill("other", record_of(std::string(101, 'x'), 3), token_of("other")));
}

}  // namespace
}  // namespace armazem::test
