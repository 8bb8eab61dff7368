// The cache on a cluster of its own whose nodes fail, fail over, stop and move slots. Each test ends by proving that the
// cache works again.
#include <gtest/gtest.h>

#include "adapters/redis/cluster.h"
#include "contract/cache_contract.h"
#include "core/time.h"
#include "io/io_loop.h"
#include "support/redis_cluster.h"

namespace armazem::test {
namespace {

using namespace std::chrono_literals;

// What a call may take: the time-out of a command, its sweep, and a busy machine.
constexpr auto call_bound = 15'000ms;

class RedisFailover : public testing::Test {
 protected:
  void SetUp() override {
    if (auto why = no_redis_server()) GTEST_SKIP() << *why;
    cluster_ = std::make_unique<RedisCluster>();
    open();
  }

  void open(std::chrono::milliseconds command_timeout = 5s) {
    RedisOptions options = parse_redis_url(cluster_->url()).value();
    options.command_timeout = command_timeout;
    options.token_ttl = 60s;
    cache_ = make_redis_cache(options, loops_, time_).value();
  }

  static std::uint16_t slot(const std::string& name) { return redis::slot_of("armazem:" + name); }
  std::size_t primary(const std::string& name) const { return cluster_->primary_of(slot(name)); }
  // A key of the shard that this node serves.
  std::string key_of(std::size_t node, const std::string& stem = "k") const {
    for (int i = 0;; ++i) {
      const std::string name = stem + std::to_string(i);
      if (primary(name) == node) return name;
    }
  }
  std::size_t replica_of(std::size_t node) const {
    const std::string id = cluster_->id_of(node);
    for (std::size_t i = 0; i < cluster_->size(); ++i) {
      if (i != node && cluster_->runs(i) && cluster_->ask(i, {"CLUSTER", "NODES"}).find("myself,slave " + id) != std::string::npos) {
        return i;
      }
    }
    throw std::runtime_error("no replica");
  }
  // A replica only gets entries when it starts, with the copy of its primary's keys.
  bool copy_entries_to(std::size_t replica, std::size_t count) {
    cluster_->kill(replica);
    cluster_->start(replica);
    cluster_->wait_until_whole();
    return wait_for([&] { return cluster_->ask(replica, {"DBSIZE"}) == std::to_string(count); }, 10s);
  }

  template <class T>
  T bounded(Task<T> task) {
    const MonotonicTime begin = MonotonicClock::now();
    T result = executor_.run(std::move(task));
    const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(MonotonicClock::now() - begin);
    EXPECT_LT(took, call_bound);
    return result;
  }
  Result<CacheLookup> get(const std::string& name) {
    const Key wanted = key(name);
    return bounded(cache_->get(generation_, wanted, OnMiss::take_token, soon()));
  }
  Result<void> write(const std::string& name, Record record) {
    const CacheWrite one{key(name), std::move(record)};
    return bounded(cache_->write(generation_, {&one, 1}, soon()));
  }
  bool load(const std::string& name, Record record) {
    return bounded(load_entry(*cache_, generation_, key(name), std::move(record)));
  }
  std::string read(const std::string& name) {
    const auto found = get(name);
    if (!found) return std::string("(") + std::string(to_string(found.error().code)) + ")";
    if (!found->record) return "(miss)";
    return found->record->value.bytes;
  }
  // It also begins a new generation.
  bool whole_in_time() {
    generation_ = generation_for(*cache_, loops_, generation_.number + 1);
    return generation_.is_on();
  }
  void expect_works(const std::string& name) {
    // The layout may change once more while the nodes come to agree.
    const Record record = record_of("it works", 900'000);
    EXPECT_TRUE(wait_for([&] { return whole_in_time() && load(name, record) && read(name) == record.value.bytes; }, 30s))
        << cache_->health().detail;
  }

  SystemTime time_;
  io::LoopGroup loops_{"cache", 1};
  TestExecutor executor_;
  std::unique_ptr<RedisCluster> cluster_;
  std::unique_ptr<Cache> cache_;
  CacheGeneration generation_;
};

TEST_F(RedisFailover, ReplicasGetNoEntriesOrTokens) {
  ASSERT_TRUE(whole_in_time()) << cache_->health().detail;
  const std::size_t node = cluster_->primary_of(0);
  const std::size_t replica = replica_of(node);
  ASSERT_TRUE(load(key_of(node, "filled"), record_of("v", 1)));
  ASSERT_TRUE(write(key_of(node, "filled"), record_of("w", 2)).has_value());
  ASSERT_TRUE(get(key_of(node, "loading")).value().token.has_value());
  // Replication keeps the order, so anything else would arrive before this key.
  ASSERT_EQ(cluster_->ask(node, {"SET", "armazem:" + key_of(node, "last"), "v"}), "OK");
  ASSERT_TRUE(wait_for([&] { return cluster_->ask(replica, {"INFO", "keyspace"}).find("keys=") != std::string::npos; }, 10s));
  EXPECT_NE(cluster_->ask(replica, {"INFO", "keyspace"}).find("keys=1,expires=0"), std::string::npos);
}

TEST_F(RedisFailover, TheOldEntriesOfAPromotedReplicaAreNeverServed) {
  ASSERT_TRUE(whole_in_time()) << cache_->health().detail;
  const std::size_t dying = cluster_->primary_of(0);
  const std::size_t heir = replica_of(dying);
  const std::string name = key_of(dying);
  ASSERT_TRUE(load(name, record_of("old", 1)));
  ASSERT_TRUE(copy_entries_to(heir, 1));
  ASSERT_TRUE(write(name, record_of("new", 2)).has_value());

  cluster_->kill(dying);
  const auto has_other_nodes = [&] {
    EXPECT_EQ(read(name), "(unavailable)");
    return cache_->layout() != 0 && cache_->layout() != generation_.layout;
  };
  ASSERT_TRUE(wait_for(has_other_nodes, 30s));
  EXPECT_EQ(read(name), "(unavailable)");
  EXPECT_FALSE(write(name, record_of("newer", 3)).has_value());
  ASSERT_TRUE(whole_in_time());
  EXPECT_EQ(cluster_->ask(heir, {"EXISTS", "armazem:" + name}), "1") << "it is there to be served";
  EXPECT_EQ(read(name), "(miss)");
  EXPECT_GT(metric_value("armazem_redis_gets_total", "other-generation"), 0);
  cluster_->start(dying);
  cluster_->wait_until_whole();
  expect_works(name);
}

TEST_F(RedisFailover, ASlotThatMovesNeedsANewGeneration) {
  ASSERT_TRUE(whole_in_time());
  const std::size_t from = cluster_->primary_of(0);
  const std::size_t to = cluster_->primary_of(16'383);
  const std::string name = key_of(from);
  const std::string slot_text = std::to_string(slot(name));
  ASSERT_TRUE(load(name, record_of("before", 1)));
  ASSERT_EQ(cluster_->ask(to, {"CLUSTER", "SETSLOT", slot_text, "IMPORTING", cluster_->id_of(from)}), "OK");
  ASSERT_EQ(cluster_->ask(from, {"CLUSTER", "SETSLOT", slot_text, "MIGRATING", cluster_->id_of(to)}), "OK");
  EXPECT_EQ(read(name), "before") << "not moved yet";

  const std::string port = std::to_string(cluster_->port(to));
  ASSERT_EQ(cluster_->ask(from, {"MIGRATE", "127.0.0.1", port, "armazem:" + name, "0", "20000"}), "OK");
  EXPECT_FALSE(write(name, record_of("after", 2)).has_value()) << "the old entry is on the other node";
  EXPECT_GT(metric_value("armazem_redis_redirects_total", "moved"), 0);
  for (const std::size_t node : {to, from}) {
    ASSERT_EQ(cluster_->ask(node, {"CLUSTER", "SETSLOT", slot_text, "NODE", cluster_->id_of(to)}), "OK");
  }
  EXPECT_TRUE(wait_for([&] { return cache_->layout() != generation_.layout; }, 20s));
  EXPECT_EQ(read(name), "(unavailable)");
  cluster_->wait_until_whole();
  expect_works(name);
}

TEST_F(RedisFailover, ScriptsThatWereForgottenAreSentAgain) {
  ASSERT_TRUE(whole_in_time()) << cache_->health().detail;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(load("n" + std::to_string(i), record_of("before", 1)));
  for (std::size_t i = 0; i < cluster_->size(); ++i) cluster_->ask(i, {"SCRIPT", "FLUSH", "SYNC"});
  std::vector<CacheWrite> writes;
  for (int i = 0; i < 100; ++i) writes.push_back({key("n" + std::to_string(i)), record_of("v", 2)});
  ASSERT_TRUE(bounded(cache_->write(generation_, writes, soon())).has_value());
  EXPECT_GT(metric_value("armazem_redis_redirects_total", "noscript"), 0);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(read("n" + std::to_string(i)), "v");
}

TEST_F(RedisFailover, APausedNodeCostsOneTimeOutAndThenNothing) {
  RedisClusterOptions without_failover;
  without_failover.replicas = 0;
  without_failover.node_timeout_ms = 15'000;
  cache_.reset();
  cluster_ = std::make_unique<RedisCluster>(without_failover);
  open();
  ASSERT_TRUE(whole_in_time());
  const std::size_t paused = cluster_->primary_of(0);
  const std::string name = key_of(paused);
  const std::string elsewhere = key_of(cluster_->primary_of(16'383));
  ASSERT_TRUE(load(name, record_of("v", 1)));
  ASSERT_TRUE(load(elsewhere, record_of("v", 1)));
  cluster_->pause(paused);
  EXPECT_EQ(read(name), "(unavailable)");
  EXPECT_GT(metric_value("armazem_redis_failures_total", "timeout"), 0);
  // From now on nobody waits for that node, and the others serve.
  const MonotonicTime begin = MonotonicClock::now();
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(read(name), "(unavailable)");
    EXPECT_EQ(read(elsewhere), "v");
  }
  EXPECT_LT(MonotonicClock::now() - begin, 20s) << "50 time-outs would take at least 25 s";
  EXPECT_TRUE(wait_for([&] { return metric_value("armazem_redis_breaker_openings_total") > 0; }, 20s));
  EXPECT_FALSE(cache_->health().ok);
  cluster_->resume(paused);
  cluster_->wait_until_whole();
  expect_works(name);
}

TEST_F(RedisFailover, ACallEndsAtItsOwnDeadline) {
  open(2 * call_bound);  // so the call cannot end in time by the time-out of its command
  ASSERT_TRUE(whole_in_time());
  const std::size_t paused = cluster_->primary_of(0);
  const Key name = key(key_of(paused));
  cluster_->pause(paused);
  const Deadline deadline = Deadline::after(MonotonicClock::now(), 30ms);
  const auto found = bounded(cache_->get(generation_, name, OnMiss::take_token, deadline));
  ASSERT_FALSE(found.has_value());
  EXPECT_EQ(found.error().code, ErrorCode::deadline_exceeded);
  cluster_->resume(paused);
  cluster_->wait_until_whole();
  expect_works(name.text());
}

TEST_F(RedisFailover, AShardWithoutAnyNodeIsNamedAndTheOthersServe) {
  ASSERT_TRUE(whole_in_time());
  const std::size_t lost = cluster_->primary_of(0);
  const std::size_t its_replica = replica_of(lost);
  const std::string name = key_of(lost);
  const std::string elsewhere = key_of(cluster_->primary_of(16'383));
  cluster_->kill(its_replica);
  cluster_->kill(lost);
  EXPECT_TRUE(wait_for([&] { return cache_->health().detail.starts_with("2 of 3 shards"); }, 20s));
  EXPECT_NE(cache_->health().detail.find(std::to_string(cluster_->port(lost))), std::string::npos);
  ASSERT_TRUE(load(elsewhere, record_of("v", 1)));
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(read(name), "(unavailable)");
    EXPECT_EQ(read(elsewhere), "v");
  }
  cluster_->start(lost);
  cluster_->start(its_replica);
  cluster_->wait_until_whole();
  expect_works(name);
}

TEST_F(RedisFailover, AClusterThatIsDownAtTheStartIsFoundWhenItComes) {
  cache_.reset();
  for (std::size_t i = 0; i < cluster_->size(); ++i) cluster_->kill(i);
  open();
  for (int i = 0; i < 20; ++i) EXPECT_EQ(read("k"), "(unavailable)");
  EXPECT_FALSE(cache_->health().ok);
  EXPECT_NE(cache_->health().detail, "");
  for (std::size_t i = 0; i < cluster_->size(); ++i) cluster_->start(i);
  cluster_->wait_until_whole();
  expect_works("k");
}

}  // namespace
}  // namespace armazem::test
