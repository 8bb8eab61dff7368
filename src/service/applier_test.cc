#include "service/applier.h"

#include "service/cluster_fixture.h"

namespace armazem::test {
namespace {

using Outcomes = Result<std::vector<Outcome>>;

class ApplierTest : public ClusterTest {
 protected:
  ApplierTest() {
    store_.after = [this] { order_.emplace_back("store"); };
    cache_.after_write = [this] { order_.emplace_back("cache"); };
  }
  Outcomes apply(std::vector<Mutation> mutations) {
    Outcomes outcomes = executor_.run(applier_.apply(std::move(mutations), {}, in_time()));
    order_.emplace_back("return");
    return outcomes;
  }
  // The store answers so, whatever it is asked.
  void store_says(std::vector<Outcome> outcomes) {
    store_.before = [outcomes](const auto&) -> std::optional<Outcomes> { return outcomes; };
  }

  Applier applier_{store_, &trusted_cache(), time_};
  Order order_;
};

TEST_F(ApplierTest, StoreThenCacheThenReturn) {
  given_cached(put("k", "old", 0, 1));
  ASSERT_TRUE(apply({put("k", "v", 1)}).has_value());
  EXPECT_EQ(order_, (Order{"store", "cache", "return"}));
  EXPECT_EQ(cached("k")->value.bytes, "v");
}

TEST_F(ApplierTest, TheCacheLearnsTheWholeStateButNotTheHistory) {
  ASSERT_TRUE(apply({expiring(put("k", "v", 1), 10'000), remove("gone", 2)}).has_value());
  ASSERT_EQ(cache_.told.size(), 2U);
  EXPECT_EQ(cache_.calls, 1U) << "one call for the whole batch";
  const auto with_history = stored("k");
  Record expected = *with_history;
  expected.history = {};
  EXPECT_EQ(cache_.told[0].key.text(), "k");
  EXPECT_EQ(cache_.told[0].record, expected);
  EXPECT_EQ(cache_.told[1].key.text(), "gone");
  EXPECT_TRUE(cache_.told[1].record->tombstone);
  EXPECT_EQ(cache_.told[1].record->version, version(2, 2));
  EXPECT_FALSE(cached("k").has_value()) << "only a reader creates an entry";
}

// The store gives it a version above the record's, whose clock was ahead. The time of its expiry stays.
TEST_F(ApplierTest, AnOvertakenWriteExpiresInTheCacheWhenItDoesInTheStore) {
  given({put("k", "ahead", 3'600'000)});
  Mutation overtaken = expiring(put("k", "v", 5), 10'000);
  overtaken.may_restamp = true;
  ASSERT_EQ(apply({overtaken}).value()[0].verdict, Verdict::applied);
  ASSERT_EQ(cache_.told.size(), 1U);
  EXPECT_EQ(cache_.told[0].record->expires_at_ms, stored("k")->expires_at_ms);
  EXPECT_EQ(cache_.told[0].record->version, stored("k")->version);
}

// Whoever was paused after the transaction may bring what has been replaced meanwhile: it must not live anew.
TEST_F(ApplierTest, WhatTheCacheLearnsCountsFromBeforeTheTransaction) {
  const MonotonicTime before = time_.now();
  std::optional<MonotonicTime> committed;
  store_.after = [&] {
    time_.pass(std::chrono::seconds(5));
    committed = time_.now();
  };
  ASSERT_TRUE(apply({put("k", "v", 1)}).has_value());
  ASSERT_EQ(cache_.told.size(), 1U);
  EXPECT_GE(cache_.told[0].since, before);
  EXPECT_LE(cache_.told[0].since, *committed - std::chrono::seconds(5));
}

TEST_F(ApplierTest, NothingIsToldWhenNothingWasApplied) {
  given({put("k", "newer", 10)});
  EXPECT_EQ(apply({put("k", "late", 5)}).value()[0].verdict, Verdict::superseded);
  store_says({{Verdict::indeterminate, {}, {}, version(9, 9), false},
              {Verdict::too_old, {}, {}, {}, false},
              {Verdict::refused, {}, {}, {}, false}});
  ASSERT_TRUE(apply({put("a", "v", 1), put("b", "v", 2), put("c", "v", 3)}).has_value());
  EXPECT_EQ(cache_.calls, 0U);
}

// Another process has deleted the key, and died before it could update the cache.
TEST_F(ApplierTest, AFailedConditionRemovesTheEntry) {
  given_cached(put("k", "deleted", 1));
  EXPECT_EQ(apply({with(remove("k", 2), Condition::Kind::if_present)}).value()[0].verdict, Verdict::condition_failed);
  EXPECT_FALSE(cached("k").has_value());
}

TEST_F(ApplierTest, OnlyWhatWasAppliedIsTold) {
  given({put("b", "newer", 10)});
  ASSERT_TRUE(apply({put("a", "1", 1), put("b", "late", 5), put("c", "3", 3)}).has_value());
  ASSERT_EQ(cache_.told.size(), 2U);
  EXPECT_EQ(cache_.told[0].key.text(), "a");
  EXPECT_EQ(cache_.told[0].record->value.bytes, "1");
  EXPECT_EQ(cache_.told[1].key.text(), "c");
  EXPECT_EQ(cache_.told[1].record->value.bytes, "3");
}

// A redelivery: the worker before may have died between store and cache. This copy's value is perhaps not the record's.
TEST_F(ApplierTest, AReplayRemovesTheEntry) {
  given({put("k", "mine", 1), put("k", "of another", 9)});
  given_cached(put("k", "before both", 0, 1));
  const auto outcomes = apply({put("k", "mine", 1)}).value();
  EXPECT_TRUE(outcomes[0].replayed);
  ASSERT_EQ(cache_.told.size(), 1U);
  EXPECT_FALSE(cached("k").has_value());
}

TEST_F(ApplierTest, AReplayLeavesWhatIsAsNewAsTheRecord) {
  given({put("k", "v", 9)});
  given_cached(put("k", "v", 9));
  ASSERT_TRUE(apply({put("k", "v", 9)}).has_value());
  EXPECT_EQ(cached("k")->value.bytes, "v");
}

// A failover has lost the answer to the commit. APIs that have not found the new primary yet depend on the cache.
TEST_F(ApplierTest, AReplayOfTheRecordItselfKeepsItsKeyInTheCache) {
  given({put("k", "new", 9)});
  given_cached(put("k", "old", 1));
  ASSERT_TRUE(apply({put("k", "new", 9)}).value()[0].replayed);
  ASSERT_TRUE(cached("k").has_value());
  EXPECT_EQ(cached("k")->value.bytes, "new");
}

TEST_F(ApplierTest, AReplayedRestoreDoesNotPutItsValue) {
  given({put("k", "stored", 9)});
  given_cached(put("k", "old", 1));
  Mutation restore = put("k", "from an edited export", 9);
  restore.restores = true;
  ASSERT_TRUE(apply({restore}).value()[0].replayed);
  EXPECT_FALSE(cached("k").has_value());
}

// The record stands under a later stamp of the same operation than the copy that comes now.
TEST_F(ApplierTest, AReplayOfAnEarlierStampDoesNotPutItsOwnVersion) {
  given({put("k", "v", 9, 77)});
  ASSERT_TRUE(apply({put("k", "v", 1, 77)}).has_value());
  ASSERT_EQ(cache_.told.size(), 1U);
  EXPECT_FALSE(cache_.told[0].record.has_value());
  EXPECT_FALSE(cached("k").has_value());
}

TEST_F(ApplierTest, OfSeveralWritesOfAKeyTheNewestStaysInTheCache) {
  given_cached(put("k", "old", 0, 1));
  const auto outcomes = apply({put("k", "3", 3), put("k", "1", 1), remove("k", 2)}).value();
  ASSERT_EQ(outcomes.size(), 3U);
  EXPECT_EQ(stored_bytes("k"), "3");
  EXPECT_EQ(cached("k")->value.bytes, "3");
  EXPECT_EQ(cached("k")->version, version(3, 3));
}

TEST_F(ApplierTest, ErrorsOfTheStorePassAndTheCacheIsNotAsked) {
  faulty_.lose_answers(1);
  const auto outcomes = apply({put("k", "v", 1)});
  ASSERT_FALSE(outcomes.has_value());
  EXPECT_EQ(outcomes.error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(cache_.calls, 0U);
}

TEST_F(ApplierTest, GuardAndDeadlineReachTheStore) {
  const ApplyGuard guard{epoch_ms + 100};
  const auto outcomes = executor_.run(applier_.apply({put("k", "old", 1)}, guard, in_time())).value();
  EXPECT_EQ(outcomes[0].verdict, Verdict::too_old);
  const auto late = executor_.run(applier_.apply({put("k", "v", 200)}, guard, Deadline::at(time_.now())));
  EXPECT_EQ(late.error().code, ErrorCode::deadline_exceeded);
}

// Its first attempt may have deleted the key, and died before it could update the cache.
TEST_F(ApplierTest, ATransactionRemovesTheEntriesOfItsKeysEvenIfItChangesNothing) {
  struct Idle final : Transaction {
    void run(TransactionView& view) override { EXPECT_FALSE(view.get(view.open(key("undeclared"))).live); }
  };
  given_cached(put("k", "deleted", 1));
  given_cached(put("undeclared", "deleted", 1));
  const auto transaction = std::make_shared<Idle>();
  transaction->keys = {{key("k")}, {key("k")}, {Key::internal("receipt")}};
  ASSERT_TRUE(executor_.run(applier_.write({{}, {transaction}}, {}, in_time())).has_value());
  EXPECT_EQ(cache_.told.size(), 2U);
  EXPECT_FALSE(cached("k").has_value());
  EXPECT_FALSE(cached("undeclared").has_value());
}

TEST_F(ApplierTest, WithoutACacheTheStoresTaskIsPassedThrough) {
  Applier bare(memory_, nullptr, time_);
  Task<Outcomes> ready = bare.apply({put("k", "v", 1)}, {}, in_time());
  ASSERT_TRUE(ready.ready()) << "no coroutine frame of its own";
  EXPECT_EQ(ready.take_ready().value().front(), applied_at(version(1, 1)));
}

}  // namespace
}  // namespace armazem::test
