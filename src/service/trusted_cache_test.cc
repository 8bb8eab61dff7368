// Two processes share a store and a cache. The simulation tries the same rule under random faults.
#include "service/trusted_cache.h"

#include "service/cluster_fixture.h"
#include "service/lister.h"
#include "service/operations.h"
#include "service/reader.h"

namespace armazem::test {
namespace {

constexpr GenerationOptions usual;
const Error cache_paused{ErrorCode::unavailable, "no answer in time"};

class TrustedCacheTest : public ClusterTest {
 protected:
  ReadAnswer get(TrustedCache& through, ReadRequest request = {}) {
    Reader reader(memory_, &through, time_);
    const Key wanted = key("k");
    return executor_.run(reader.read(wanted, request, in_time())).value();
  }
  static std::string bytes_of(const ReadAnswer& answer) { return answer.record.value().value.bytes; }
  // Returns how long the write took.
  MonotonicClock::duration put_through(TrustedCache& through, const std::string& bytes) {
    Applier applier(memory_, &through, time_);
    const MonotonicTime begun = time_.now();
    EXPECT_TRUE(executor_.run(applier.apply({put("k", bytes, ++writes_)}, {}, in_time())).has_value());
    return time_.now() - begun;
  }
  // Returns how long it took until reads came from the cache again.
  MonotonicClock::duration wait_until_on() {
    const MonotonicTime begun = time_.now();
    EXPECT_TRUE(executor_.run_until([&] { return first_.generations().health().ok; }, std::chrono::minutes(2)));
    return time_.now() - begun;
  }
  // Returns how long the cache stayed off after a write had failed.
  MonotonicClock::duration falter() {
    cache_memory_.break_down(cache_paused);
    put_through(first_, "v");
    cache_memory_.recover();
    return wait_until_on();
  }

  std::uint64_t writes_ = 0;
  TrustedCache& first_ = trusted_cache();
  TrustedCache& second_ = add_process(&cache_);
};

TEST_F(TrustedCacheTest, AHealthyWriteWaitsForNothingAndKeepsItsKeyCached) {
  put_through(first_, "old");
  EXPECT_FALSE(get(second_).from_cache) << "only a reader creates an entry";
  EXPECT_EQ(put_through(first_, "new"), milliseconds(0));
  EXPECT_TRUE(get(second_).from_cache);
  EXPECT_EQ(bytes_of(get(second_)), "new");
}

TEST_F(TrustedCacheTest, AWriteThatCannotUpdateTheCacheTurnsItOffForAll) {
  put_through(first_, "old");
  get(second_);
  cache_memory_.break_down(cache_paused);
  const auto waited = put_through(first_, "new");
  EXPECT_GT(waited, usual.lease);
  EXPECT_LT(waited, milliseconds(3'000));
  EXPECT_EQ(put_through(first_, "newer"), milliseconds(0)) << "the fault delays writes once";
  EXPECT_EQ(metric_value("armazem_cache_write_failures_total"), 1);
  EXPECT_EQ(metric_value("armazem_cache_off"), 2);
  EXPECT_NE(first_.generations().health().detail.find("the cache is off"), std::string::npos);

  cache_memory_.recover();
  EXPECT_EQ(bytes_of(get(second_)), "newer");
  wait_until_on();
  EXPECT_EQ(bytes_of(get(first_)), "newer") << "the old entry belongs to another generation";
  EXPECT_TRUE(get(first_).from_cache);
}

TEST_F(TrustedCacheTest, ADeleteOfARangeAlsoEndsTheEntriesOfKeysThatADeadProcessHasDeleted) {
  put_through(first_, "old");
  get(first_);
  given({remove("k", ++writes_)});
  ListRequest request;
  request.is_for_deleting = true;
  EXPECT_TRUE(executor_.run(Lister(memory_, time_, &second_).page(request, in_time())).value().entries.empty());
  EXPECT_FALSE(get(first_).record.has_value());
}

TEST_F(TrustedCacheTest, AShortFaultKeepsTheGeneration) {
  const CacheGeneration before = first_.generations().trusted().value();
  int tries = 0;
  cache_.before_write = [&]() -> std::optional<Result<void>> {
    if (++tries < 5) return fail(cache_paused);
    return std::nullopt;
  };
  EXPECT_LT(put_through(first_, "v"), milliseconds(100));
  executor_.pass(2 * usual.lease);
  EXPECT_EQ(first_.generations().trusted(), before);
}

TEST_F(TrustedCacheTest, ACacheThatKeepsFailingStaysOffLongerEachTime) {
  const auto first = falter();
  const auto second = falter();
  const auto third = falter();
  EXPECT_GT(second, first + usual.off_time_min / 2);
  EXPECT_GT(third, second + usual.off_time_min);
  executor_.pass(usual.steady_after);
  EXPECT_LT(falter(), second);
}

TEST_F(TrustedCacheTest, OtherNodesGetANewGeneration) {
  put_through(first_, "v");
  get(first_);
  const CacheGeneration before = first_.generations().trusted().value();
  cache_memory_.fail_over();
  EXPECT_FALSE(get(first_).from_cache);
  executor_.pass(4 * usual.lease);
  EXPECT_NE(first_.generations().trusted().value().number, before.number);
  EXPECT_FALSE(get(first_).from_cache);
  EXPECT_TRUE(get(second_).from_cache);
}

TEST_F(TrustedCacheTest, ARenewalMakesAllEntriesInvalid) {
  put_through(first_, "lost in a restore");
  get(first_);
  given({put("k", "restored", 9)});
  ASSERT_TRUE(executor_.run(renew_generation(generation_store_, version(1, 77), in_time())).has_value());
  executor_.pass(usual.lease + 2 * usual.poll_interval);
  EXPECT_EQ(bytes_of(get(second_)), "restored");
  EXPECT_TRUE(get(first_).from_cache);
}

TEST_F(TrustedCacheTest, AProcessWithoutACacheTurnsOffThatOfTheOthers) {
  put_through(first_, "old");
  get(first_);
  put_through(add_process(nullptr), "new");
  EXPECT_EQ(bytes_of(get(first_)), "new");
}

TEST_F(TrustedCacheTest, WithoutTheStoreOnlyAClientThatAsksGetsTheCachedValue) {
  put_through(first_, "v");
  get(first_);
  generation_store_.fail_next(1'000'000, {ErrorCode::unavailable, "the store is down"});
  executor_.pass(usual.lease + usual.poll_interval);
  EXPECT_TRUE(first_.generations().store_is_away());
  EXPECT_FALSE(get(first_).from_cache);
  EXPECT_TRUE(get(first_, {.max_stale = std::chrono::seconds(60)}).from_cache);
  EXPECT_FALSE(get(first_, {.max_stale = std::chrono::seconds(1)}).from_cache) << "the entry is older";

  cache_memory_.evict(key("k"));
  get(first_, {.max_stale = std::chrono::seconds(60)});
  EXPECT_FALSE(cached("k").has_value()) << "nothing enters a generation that is not trusted";
}

TEST_F(TrustedCacheTest, AWriterThatCannotLearnTheGenerationDoesNotSucceed) {
  generation_store_.fail_next(1'000'000, {ErrorCode::unavailable, "the store is down"});
  executor_.pass(usual.lease);
  Applier applier(memory_, &first_, time_);
  const auto outcomes = executor_.run(applier.apply({put("k", "v", 1)}, {}, in_time()));
  ASSERT_FALSE(outcomes.has_value());
  EXPECT_EQ(outcomes.error().code, ErrorCode::outcome_unknown);
}

// Its worker has died after the commit.
TEST_F(TrustedCacheTest, AnOperationIsAppliedOnlyWhenPlainReadsShowIt) {
  put_through(first_, "old");
  get(first_);
  given({put("k", "new", 9)});
  Operations operations(memory_, time_, {}, &second_);
  const Key wanted = key("k");
  const auto state = executor_.run(operations.look_up(wanted, version(9, 9), in_time()));
  ASSERT_EQ(state.value().status, OperationState::Status::applied);
  EXPECT_EQ(bytes_of(get(first_)), "new");
}

TEST_F(TrustedCacheTest, AStoreThatNeverHadACacheDelaysNoStart) {
  MemoryStore fresh(time_);
  CountedOpIds ops(1);
  CacheGenerations generations(fresh, nullptr, time_, ops);
  TaskScope scope(executor_);
  scope.spawn(generations.run());
  EXPECT_EQ(generations.trusted(), CacheGeneration());
  generations.stop();
  EXPECT_TRUE(executor_.run_until([&] { return scope.running() == 0; }));
}

}  // namespace
}  // namespace armazem::test
