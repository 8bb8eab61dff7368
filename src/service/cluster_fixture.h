// What tests of the cluster's use cases share: time that only passes when the test lets it, a store, a cache and a
// queue in memory, and wrappers that write down in which order they are used or that stop the process at a chosen
// moment.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "adapters/memory/memory_store.h"
#include "service/applier.h"
#include "service/enqueuer.h"
#include "service/group_commit.h"
#include "service/write_fixture.h"
#include "support/faulty_store.h"
#include "support/memory_cache.h"
#include "support/memory_queue.h"
#include "support/mutations.h"
#include "support/stepped_executor.h"
#include "support/test_time.h"

namespace armazem::test {

using std::chrono::milliseconds;
using Order = std::vector<std::string>;

inline Outcome applied_at(Version at, Effect effect = Effect::created) {
  return {Verdict::applied, effect, at, at, false};
}

// A store in front of another one. `before` may answer in its place.
class StoreWrapper final : public Store {
 public:
  using Batch = std::vector<Mutation>;
  using Outcomes = Result<std::vector<Outcome>>;
  explicit StoreWrapper(Store& inner) : inner_(inner) {}

  Task<Result<BatchResult>> write(armazem::Batch batch, ApplyGuard guard, Deadline deadline) override {
    if (!batch.transactions.empty()) co_return co_await inner_.write(std::move(batch), guard, deadline);
    BatchResult result(batch);
    Outcomes outcomes = co_await decide(std::move(batch.mutations), guard, deadline);
    if (!outcomes) co_return fail(std::move(outcomes.error()));
    result.outcomes = std::move(*outcomes);
    co_return result;
  }
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline until) override {
    return inner_.get_many(keys, bytes_max, until);
  }
  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline until) override {
    return inner_.read(transaction, bytes_max, until);
  }
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override {
    return inner_.expire(request, deadline);
  }
  Task<Outcomes> decide(Batch mutations, ApplyGuard guard, Deadline deadline) {
    ++applies;
    guards.push_back(guard);
    batch_sizes.push_back(mutations.size());
    if (before) {
      if (auto instead = before(mutations)) co_return std::move(*instead);
    }
    std::vector<std::size_t> locked;
    for (std::size_t i = 0; i < mutations.size(); ++i) {
      if (mutations[i].key.text() == locked_key) locked.push_back(i);
    }
    std::erase_if(mutations, [this](const Mutation& one) { return one.key.text() == locked_key; });
    Outcomes outcomes = co_await inner_.apply(std::move(mutations), guard, deadline);
    for (const std::size_t i : locked) {
      if (outcomes) outcomes->insert(outcomes->begin() + static_cast<std::ptrdiff_t>(i), {obstacle, {}, {}, {}, false});
    }
    if (after) after();
    co_return outcomes;
  }
  Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) override {
    ++gets;
    if (before_get) before_get();
    Result<std::optional<Record>> found = co_await inner_.get(key, deadline);
    if (get_answers_at) co_await sleep_until(*get_answers_at);  // with what it has read before
    if (after_get) after_get();
    co_return found;
  }
  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override {
    co_return co_await inner_.scan(std::move(request), deadline);
  }
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override {
    co_return co_await inner_.purge(request, deadline);
  }
  Task<TierHealth> health(Deadline deadline) override {
    ++healths;
    co_return co_await inner_.health(deadline);
  }

  std::function<std::optional<Outcomes>(const Batch&)> before;
  std::function<void()> after;
  std::string locked_key;
  Verdict obstacle = Verdict::locked;  // to its mutations
  std::function<void()> before_get;
  std::function<void()> after_get;
  std::optional<MonotonicTime> get_answers_at;
  std::size_t applies = 0;
  std::size_t gets = 0;
  std::size_t healths = 0;
  std::vector<std::size_t> batch_sizes;
  std::vector<ApplyGuard> guards;

 private:
  Store& inner_;
};

// A cache in front of another one, that keeps what it was told. `before_write` may answer in its place.
class CacheWrapper final : public Cache {
 public:
  explicit CacheWrapper(Cache& inner) : inner_(inner) {}

  [[nodiscard]] std::uint64_t layout() const override { return inner_.layout(); }
  Task<Result<CacheLookup>> get(CacheGeneration generation, const Key& key, OnMiss on_miss,
                                Deadline deadline) override {
    ++gets;
    if (slow) {
      co_await sleep_until(deadline.time());
      co_return fail(ErrorCode::deadline_exceeded, "the cache is slow");
    }
    co_return co_await inner_.get(generation, key, on_miss, deadline);
  }
  Task<Result<bool>> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                          FillToken token, Deadline deadline) override {
    ++fills;
    co_return co_await inner_.fill(generation, key, record, token, deadline);
  }
  Task<Result<void>> write(CacheGeneration generation, std::span<const CacheWrite> writes, Deadline deadline) override {
    ++calls;
    told.insert(told.end(), writes.begin(), writes.end());
    if (slow) {
      co_await sleep_until(deadline.time());
      co_return fail(ErrorCode::deadline_exceeded, "the cache is slow");
    }
    if (before_write) {
      if (auto instead = before_write()) co_return std::move(*instead);
    }
    const Result<void> done = co_await inner_.write(generation, writes, deadline);
    if (after_write) after_write();
    co_return done;
  }
  [[nodiscard]] TierHealth health() const override { return inner_.health(); }

  std::function<std::optional<Result<void>>()> before_write;
  std::function<void()> after_write;
  bool slow = false;  // every call waits until its caller's patience ends
  std::size_t calls = 0;
  std::size_t gets = 0;
  std::size_t fills = 0;
  std::vector<CacheWrite> told;

 private:
  Cache& inner_;
};

// The publisher needs its sink before the enqueuer exists, and the enqueuer its publisher.
class Relay final : public ReplySink {
 public:
  std::atomic<ReplySink*> to = nullptr;
  void on_replies(std::span<const Reply> replies) override {
    if (ReplySink* sink = to.load()) sink->on_replies(replies);
  }
  void on_replies_lost() override {
    if (ReplySink* sink = to.load()) sink->on_replies_lost();
  }
};

// The wall clock of another machine.
class SkewedTime final : public TimeSource {
 public:
  SkewedTime(const TimeSource& right, std::int64_t ahead) : ahead_ms(ahead), right_(right) {}
  [[nodiscard]] std::uint64_t wall_ms() const noexcept override {
    return right_.wall_ms() + static_cast<std::uint64_t>(ahead_ms);
  }
  [[nodiscard]] MonotonicTime now() const noexcept override { return right_.now(); }
  std::int64_t ahead_ms;

 private:
  const TimeSource& right_;
};

// The writing half of one API server: both roads, its own clock.
class TestServer {
 public:
  TestServer(Store& store, TrustedCache* cache, MemoryQueue& broker, SteppedExecutor& executor, const TestTime& time,
             std::int64_t clock_ahead_ms = 0, std::uint64_t first_op = 0, EnqueuerOptions options = {},
             WriterOptions writer_options = {})
      : wall(time, clock_ahead_ms),
        ops(first_op),
        applier(store, cache, time),
        batcher(applier, executor, time, {}),
        publisher(broker.connect_publisher(relay)),
        enqueuer(*publisher, executor, time, options),
        writer(batcher, &enqueuer, clock, ops, time, writer_options, cache != nullptr ? &cache->generations() : nullptr),
        executor_(executor) {
    relay.to = &enqueuer;
    executor_.run_ready();
  }
  ~TestServer() {
    executor_.run_beside([this] {
      enqueuer.close();
      batcher.close();
    });
    relay.to = nullptr;
  }
  TestServer(const TestServer&) = delete;
  TestServer& operator=(const TestServer&) = delete;

  void expire(MonotonicTime now) {
    enqueuer.expire(now);
    batcher.expire(now);
  }

  SkewedTime wall;
  HybridClock clock{wall};
  CountedOpIds ops;
  Applier applier;
  GroupCommit batcher;
  Relay relay;
  std::unique_ptr<QueuePublisher> publisher;
  Enqueuer enqueuer;
  Writer writer;

 private:
  SteppedExecutor& executor_;
};

class ClusterTest : public testing::Test {
 protected:
  ~ClusterTest() override {
    for (TrustedCache& process : processes_) process.generations().stop();
    EXPECT_TRUE(executor_.run_until([this] { return following_.running() == 0; }));
  }

  // Starts one more process, and waits until it can use the cache. The wall clock does not move meanwhile.
  TrustedCache& add_process(Cache* cache) {
    const std::uint64_t wall_ms = time_.wall_ms();
    TrustedCache& process = processes_.emplace_back(generation_store_, cache, time_, generation_ops_);
    following_.spawn(process.generations().run());
    const auto is_on = [&] { return process.generations().trusted().value_or(CacheGeneration()).is_on(); };
    EXPECT_TRUE(executor_.run_until(is_on));
    time_.set_wall_ms(wall_ms);
    return process;
  }
  TrustedCache& trusted_cache() { return processes_.empty() ? add_process(&cache_) : processes_.front(); }
  CacheGeneration generation() { return trusted_cache().generations().last_seen(); }

  std::optional<Record> stored(const std::string& name) {
    const Key wanted = key(name);
    return memory_.get(wanted, in_time()).take_ready().value();
  }
  std::string stored_bytes(const std::string& name) {
    const auto record = stored(name);
    return record && !record->tombstone ? record->value.bytes : "(none)";
  }
  std::optional<Record> cached(const std::string& name) {
    const Key wanted = key(name);
    return cache_memory_.get(generation(), wanted, OnMiss::change_nothing, in_time()).take_ready().value().record;
  }
  // Puts a state into the store, past everything under test.
  void given(std::vector<Mutation> mutations) {
    ASSERT_TRUE(memory_.apply(std::move(mutations), {}, in_time()).take_ready().has_value());
  }
  // Puts an entry into the cache, past everything under test.
  void given_cached(const Mutation& mutation) {
    const Record record{
        mutation.value, mutation.kind == Mutation::Kind::remove, mutation.version, mutation.expires_at_ms, {}};
    cache_memory_.evict(mutation.key);
    const FillToken token = take_token(mutation.key);
    ASSERT_TRUE(cache_memory_.fill(generation(), mutation.key, record, token, in_time()).take_ready().value());
  }
  FillToken take_token(const Key& wanted) {
    return cache_memory_.get(generation(), wanted, OnMiss::take_token, in_time()).take_ready().value().token.value();
  }
  [[nodiscard]] Deadline in_time() const { return Deadline::after(time_.now(), std::chrono::seconds(60)); }

  TestTime time_;
  SteppedExecutor executor_{time_};
  MemoryStore memory_{time_};
  FaultyStore faulty_{memory_};
  StoreWrapper store_{faulty_};
  MemoryCache cache_memory_{time_};
  CacheWrapper cache_{cache_memory_};
  // The generations have a store of their own, so that their reads do not meet the faults that a test has prepared.
  MemoryStore generation_memory_{time_};
  FaultyStore generation_store_{generation_memory_};

 private:
  CountedOpIds generation_ops_{9'000'000'000};
  std::deque<TrustedCache> processes_;
  TaskScope following_{executor_};
};

}  // namespace armazem::test
