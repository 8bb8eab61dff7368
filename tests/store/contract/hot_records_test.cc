#include "adapters/rocksdb/hot_records.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <random>
#include <string>
#include <thread>

#include "contract/rocksdb_fixture.h"

namespace armazem::test {
namespace {

using rocks::HotRecords;

std::optional<std::string> look_up(HotRecords& hot, std::string_view name) {
  std::optional<std::string> found;
  hot.find(name, [&](std::string_view stored) { found = stored; });
  return found;
}

HotRecords::Ticket ticket_for(HotRecords& hot, std::string_view name) {
  return hot.find(name, [](std::string_view) {}).value_or(HotRecords::Ticket{~0U});
}

void write_to(HotRecords& hot, std::string_view name, std::optional<std::string_view> stored) {
  hot.begin_write(name);
  hot.end_write(name, stored);
}

TEST(HotRecords, AKeyIsHiddenWhileItIsWritten) {
  HotRecords hot(std::size_t{1} << 20);
  write_to(hot, "k", "old");
  EXPECT_EQ(look_up(hot, "k"), "old");
  hot.begin_write("k");
  EXPECT_EQ(look_up(hot, "k"), std::nullopt);
  hot.end_write("k", "new");
  EXPECT_EQ(look_up(hot, "k"), "new");
  write_to(hot, "k", std::nullopt);
  EXPECT_EQ(look_up(hot, "k"), std::nullopt);
}

TEST(HotRecords, AReadThatAWriteHasOvertakenIsDropped) {
  HotRecords hot(std::size_t{1} << 20);
  const HotRecords::Ticket before = ticket_for(hot, "k");
  hot.begin_write("k");
  const HotRecords::Ticket during = ticket_for(hot, "k");
  hot.end_write("k", std::nullopt);
  hot.offer("k", "old", before);
  hot.offer("k", "old", during);
  EXPECT_EQ(look_up(hot, "k"), std::nullopt);
  hot.offer("k", "current", ticket_for(hot, "k"));
  EXPECT_EQ(look_up(hot, "k"), "current");
}

TEST(HotRecords, WhatItFindsIsTheLastWriteAndItStaysWithinItsBound) {
  for (const std::size_t bound : {std::size_t{0}, std::size_t{100'000}, std::size_t{1} << 20}) {
    HotRecords hot(bound);
    std::map<std::string, std::optional<std::string>> written;
    std::mt19937_64 random(bound);
    std::size_t hits = 0;
    for (int i = 0; i < 200'000; ++i) {
      const std::string name = std::to_string(random() % 5000);
      std::optional<std::string>& last = written[name];
      if (const auto found = look_up(hot, name)) {
        ++hits;
        ASSERT_EQ(found, last) << name;
      }
      const std::size_t padding = random() % (i % 100 == 0 ? 20'000 : 300);
      last = random() % 10 == 0 ? std::nullopt : std::optional(std::to_string(i) + std::string(padding, 'v'));
      write_to(hot, name, last);
    }
    EXPECT_LE(hot.bytes(), bound);
    EXPECT_GE(hits, bound / 20);
  }
}

using HotRecordsInTheStore = RocksdbTest;

// One key is too large to be hot. Whichever a reader asks first, the second is never older.
TEST_F(HotRecordsInTheStore, ReadersSeeABatchAsAWhole) {
  const auto store = open(dir_.sub("data"));
  const std::string padding(std::size_t{20} << 10, ' ');
  const auto write_both = [&](std::uint64_t number) {
    const std::string text = std::to_string(number);
    return apply(*store, {put("small", text, 2 * number), put("large", text + padding, 2 * number + 1)}).has_value();
  };
  ASSERT_TRUE(write_both(1));
  std::atomic<bool> done = false;
  std::thread reader([&] {
    TestExecutor own;
    const std::vector<DeclaredKey> keys = {{key("small")}, {key("large")}};
    int newest = 0;
    for (std::size_t i = 0; !done && !HasFailure(); ++i) {
      const auto one = own.run(store->get(keys[i % 2].key, soon())).value().value_or(Record());
      EXPECT_GE(std::stoi(one.value.bytes), std::exchange(newest, std::stoi(one.value.bytes)));
      const Snapshot both = own.run(store->get_many(keys, std::size_t{1} << 20, soon())).value();
      const auto number_of = [&](std::size_t at) { return std::stoi(both.records[at].value_or(Record()).value.bytes); };
      EXPECT_EQ(number_of(0), number_of(1));
    }
  });
  for (std::uint64_t number = 2; number < 500; ++number) EXPECT_TRUE(write_both(number));
  done = true;
  reader.join();
}

}  // namespace
}  // namespace armazem::test
