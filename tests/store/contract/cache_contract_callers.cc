// The contract towards callers: deadlines, executors, many at once from several loops.
#include "contract/cache_contract.h"

namespace armazem::test {
namespace {

// On every clock.
constexpr Deadline long_ago = Deadline::at(MonotonicTime());

template <class T>
void expect_too_late(const Result<T>& result) {
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::deadline_exceeded);
}

TEST_P(CacheContract, NothingStartsBehindItsDeadline) {
  const Key wanted = key("k");
  const std::vector<CacheWrite> writes = {{wanted, record_of("v", 1)}};
  const std::optional<Record> record = record_of("v", 1);
  expect_too_late(executor_.run(cache().write(generation_, writes, long_ago)));
  expect_too_late(executor_.run(cache().get(generation_, wanted, OnMiss::take_token, long_ago)));
  expect_too_late(executor_.run(cache().fill(generation_, wanted, record, FillToken{1}, long_ago)));
  EXPECT_TRUE(look_up("k").token.has_value());
}

TEST_P(CacheContract, AFreshCacheIsHealthy) {
  ASSERT_TRUE(in_time([&] { return cache().health().ok; })) << cache().health().detail;
  EXPECT_NE(cache().health().detail, "");
}

Task<int> count_calls_that_came_home(Cache& cache, CacheGeneration generation, Executor& home) {
  int came_home = 0;
  const Key wanted = key("k");
  const std::vector<CacheWrite> writes = {{wanted, record_of("v", 1)}};
  const std::optional<Record> record = record_of("v", 1);
  (void)co_await cache.write(generation, writes, soon());
  came_home += home.running_here() ? 1 : 0;
  (void)co_await cache.get(generation, wanted, OnMiss::take_token, soon());
  came_home += home.running_here() ? 1 : 0;
  (void)co_await cache.fill(generation, wanted, record, FillToken{1}, soon());
  came_home += home.running_here() ? 1 : 0;
  co_return came_home;
}

TEST_P(CacheContract, EveryCallResumesOnTheCallersExecutor) {
  EXPECT_EQ(executor_.run(count_calls_that_came_home(cache(), generation_, executor_)), 3);
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    int came_home = 0;
    const auto visit = [&]() -> Task<void> { came_home = co_await count_calls_that_came_home(cache(), generation_, loops_[i]); };
    io::run_to_end(loops_[i], visit());
    EXPECT_EQ(came_home, 3) << "loop " << i;
  }
}

// One client: puts ever newer versions of its own key and of one that all share, and reads what it has put.
Task<void> put_and_read_back(Cache& cache, CacheGeneration generation, std::uint64_t client, int rounds, int& failures) {
  const Key own = key("own-" + std::to_string(client));
  failures += co_await load_entry(cache, generation, own, std::nullopt) ? 0 : 1;
  for (int round = 1; round <= rounds; ++round) {
    const auto ms = static_cast<std::uint64_t>(round) * 1000 + client;
    const std::string text = std::to_string(ms);
    const std::vector<CacheWrite> writes = {{own, record_of(text, ms)},
                                            {key("shared"), record_of(text, ms)}};
    const auto written = co_await cache.write(generation, writes, soon());
    const auto found = co_await cache.get(generation, own, OnMiss::take_token, soon());
    const bool visible = written && found && found->record && found->record->value.bytes == text;
    failures += visible ? 0 : 1;
  }
}

TEST_P(CacheContract, ManyCallersOnSeveralLoopsSeeTheirOwnWrites) {
  constexpr std::uint64_t clients_per_loop = 32;
  constexpr int rounds = 20;
  load("shared", record_of("first", 1));
  std::vector<int> failures(loops_.size(), 0);
  std::vector<std::thread> waiting;
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    waiting.emplace_back([&, i] {
      const auto root = [&]() -> Task<void> {
        TaskScope scope(loops_[i]);
        for (std::uint64_t c = 0; c < clients_per_loop; ++c) {
          scope.spawn(put_and_read_back(cache(), generation_, i * clients_per_loop + c, rounds, failures[i]));
        }
        co_await scope.join();
      };
      io::run_to_end(loops_[i], root());
    });
  }
  for (std::thread& thread : waiting) thread.join();
  EXPECT_EQ(failures, std::vector<int>(loops_.size(), 0));
  const std::uint64_t newest = rounds * 1000 + loops_.size() * clients_per_loop - 1;
  EXPECT_EQ(read("shared"), std::to_string(newest));
}

// However many ask at once, one of them loads.
TEST_P(CacheContract, OfManyReadersAtOnceOneGetsTheToken) {
  constexpr int readers = 64;
  int tokens = 0;
  int errors = 0;
  const Key wanted = key("k");
  const auto reader = [&]() -> Task<void> {
    const auto found = co_await cache().get(generation_, wanted, OnMiss::take_token, soon());
    errors += found ? 0 : 1;
    tokens += found && found->token ? 1 : 0;
  };
  const auto root = [&]() -> Task<void> {
    TaskScope scope(loops_[0]);
    for (int i = 0; i < readers; ++i) scope.spawn(reader());
    co_await scope.join();
  };
  io::run_to_end(loops_[0], root());
  EXPECT_EQ(tokens, 1);
  EXPECT_EQ(errors, 0);
}

}  // namespace
}  // namespace armazem::test
