// How long entries live, and how old they say they are.
#include "contract/cache_contract.h"

namespace armazem::test {
namespace {

using std::chrono::milliseconds;

constexpr std::uint64_t rounding_ms = 20;

TEST_P(CacheContract, AnEntryEndsWithinTheTimeToLive) {
  make({.ttl = milliseconds(4'000)});
  ASSERT_TRUE(fill("filled", record_of("v", 1), token_of("filled")));
  ASSERT_TRUE(fill("negative", std::nullopt, token_of("negative")));
  load("put", record_of("before", 1));
  write("put", record_of("v", 2));
  const std::uint64_t begin = under_test_->time().wall_ms();
  EXPECT_EQ(read("filled"), "v");
  EXPECT_EQ(read("negative"), "(absent)");
  EXPECT_EQ(read("put"), "v");
  for (const std::string name : {"filled", "negative", "put"}) {
    EXPECT_LE(last_seen_ms(name), begin + 4'000 + rounding_ms) << name;
  }
}

TEST_P(CacheContract, APutBeginsANewLife) {
  load("k", record_of("one", 1));
  ASSERT_TRUE(in_time([&] { return look_up("k").age_ms >= 200; }));
  const std::uint64_t begin = under_test_->time().wall_ms();
  write("k", record_of("two", 2));
  const std::uint64_t age_ms = look_up("k").age_ms;
  EXPECT_LE(age_ms, under_test_->time().wall_ms() - begin + rounding_ms);
}

TEST_P(CacheContract, AnEntryTellsItsAge) {
  const std::uint64_t begin = under_test_->time().wall_ms();
  load("k", record_of("v", 1));
  const std::uint64_t age_ms = look_up("k").age_ms;
  EXPECT_LE(age_ms, under_test_->time().wall_ms() - begin + rounding_ms);
  EXPECT_TRUE(in_time([&] { return look_up("k").age_ms >= 50; }));
}

// The record was read at some time after the token was granted; nobody knows when.
TEST_P(CacheContract, TheAgeOfWhatWasFilledCountsFromTheToken) {
  const FillToken token = token_of("k");
  const std::uint64_t begin = under_test_->time().wall_ms();
  ASSERT_TRUE(in_time([&] { return under_test_->time().wall_ms() >= begin + 100; }));
  ASSERT_TRUE(fill("k", record_of("v", 1), token));
  EXPECT_GE(look_up("k").age_ms, 100U);
}

// Its writer may have been paused after the transaction.
TEST_P(CacheContract, TheLifeOfWhatWasWrittenBeginsWhenItWasNew) {
  make({.ttl = milliseconds(6'000)});
  load("older", record_of("before", 1));
  const MonotonicTime now = under_test_->time().now();
  write("older", record_of("v", 2), now - milliseconds(1'200));
  const std::uint64_t written = under_test_->time().wall_ms();
  EXPECT_EQ(read("older"), "v");
  EXPECT_GE(look_up("older").age_ms, 1'200U);
  EXPECT_LE(last_seen_ms("older"), written + 4'800 + rounding_ms);
}

TEST_P(CacheContract, WhatWouldHaveEndedAlreadyOnlyRemovesTheEntry) {
  make({.ttl = milliseconds(20'000)});
  const MonotonicTime long_ago = under_test_->time().now() - milliseconds(20'000);
  write("none", record_of("v", 2), long_ago);
  load("older", record_of("before", 1));
  write("older", record_of("v", 2), long_ago);
  EXPECT_EQ(read("none"), "(miss)");
  EXPECT_EQ(read("older"), "(miss)");
}

TEST_P(CacheContract, AnEntryDoesNotOutliveItsRecord) {
  load("put", record_of("before", 1));
  Record record = record_of("v", 2);
  const std::uint64_t begin = under_test_->time().wall_ms();
  record.expires_at_ms = begin + 4'000;
  write("put", record);
  ASSERT_TRUE(fill("filled", record, token_of("filled")));
  const std::uint64_t way_ms = under_test_->time().wall_ms() - begin;  // a server counts the rest from its arrival
  EXPECT_EQ(look_up("put").record.value().expires_at_ms, record.expires_at_ms);
  for (const std::string name : {"put", "filled"}) {
    EXPECT_LE(last_seen_ms(name), *record.expires_at_ms + way_ms + rounding_ms) << name;
  }
}

// Otherwise every read of the key would ask the store until the record is purged.
TEST_P(CacheContract, AnExpiredRecordIsKeptLikeAnyOther) {
  load("put", record_of("before", 1));
  Record expired = record_of("v", 2);
  expired.expires_at_ms = under_test_->time().wall_ms() - 1;
  write("put", expired);
  EXPECT_TRUE(fill("filled", expired, token_of("filled")));
  for (const std::string name : {"put", "filled"}) {
    EXPECT_EQ(look_up(name).record.value().version, expired.version) << name;
    EXPECT_EQ(look_up(name).record.value().expires_at_ms, expired.expires_at_ms) << name;
  }
}

}  // namespace
}  // namespace armazem::test
