// The caches to try: memory always, a Redis Cluster where there is one, and a single Redis where it is installed.
#include "contract/cache_contract.h"

#include <thread>

#include "contract/redis_fixture.h"
#include "core/time.h"
#include "support/manual_time.h"
#include "support/memory_cache.h"

namespace armazem::test {
namespace {

class MemoryUnderTest final : public CacheUnderTest {
 public:
  explicit MemoryUnderTest(const CacheSetup& setup) : cache_(time_, {setup.ttl, setup.token_ttl, setup.entry_bytes_max}) {}
  Cache& cache() override { return cache_; }
  [[nodiscard]] const TimeSource& time() const override { return time_; }
  void pass_a_little() override { time_.pass(std::chrono::milliseconds(5)); }

 private:
  ManualTime time_;
  MemoryCache cache_;
};

class RedisUnderTest final : public CacheUnderTest {
 public:
  RedisUnderTest(RedisOptions options, const CacheSetup& setup, io::LoopGroup& loops) {
    options.prefix = own_prefix();
    options.ttl = setup.ttl;
    options.token_ttl = setup.token_ttl;
    options.entry_bytes_max = setup.entry_bytes_max;
    // The machine may be busy, and these tests are not about slow servers.
    options.command_timeout = std::chrono::seconds(10);
    options.connect_timeout = std::chrono::seconds(10);
    cache_ = make_redis_cache(std::move(options), loops, time_).value();
  }
  Cache& cache() override { return *cache_; }
  [[nodiscard]] const TimeSource& time() const override { return time_; }
  void pass_a_little() override { std::this_thread::sleep_for(std::chrono::milliseconds(5)); }

 private:
  SystemTime time_;
  std::unique_ptr<Cache> cache_;
};

MadeCache make_memory(const CacheSetup& setup, io::LoopGroup&) { return std::make_unique<MemoryUnderTest>(setup); }

MadeCache make_redis(const CacheSetup& setup, io::LoopGroup& loops) {
  auto options = shared_redis();
  if (auto* why = std::get_if<std::string>(&options)) return *why;
  return std::make_unique<RedisUnderTest>(std::get<RedisOptions>(options), setup, loops);
}

MadeCache make_single_redis(const CacheSetup& setup, io::LoopGroup& loops) {
  if (auto why = no_redis_server()) return *why;
  static const RedisCluster server = [] {
    RedisClusterOptions options;
    options.primaries = 1;
    options.replicas = 0;
    options.clustered = false;
    return RedisCluster(options);
  }();
  return std::make_unique<RedisUnderTest>(parse_redis_url(server.url()).value(), setup, loops);
}

INSTANTIATE_TEST_SUITE_P(Caches, CacheContract,
                         testing::Values(CacheKind{"memory", make_memory}, CacheKind{"redis", make_redis},
                                         CacheKind{"single_redis", make_single_redis}),
                         [](const auto& kind) { return kind.param.name; });

}  // namespace
}  // namespace armazem::test
