// The contract of ports/cache.h as tests, the same for every adapter.
//
// A program that tries a cache links the cache_contract_*.cc files and instantiates the suite with ways to make one.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "io/io_loop.h"
#include "ports/cache.h"
#include "support/mutations.h"
#include "support/redis_cluster.h"
#include "support/run_task.h"
#include "support/test_time.h"

namespace armazem::test {

struct CacheSetup {
  std::chrono::milliseconds ttl{60'000};
  std::chrono::milliseconds token_ttl{30'000};
  std::size_t entry_bytes_max = std::size_t{1} << 20;
};

// An empty cache and whatever it needs to exist.
class CacheUnderTest {
 public:
  virtual ~CacheUnderTest() = default;
  virtual Cache& cache() = 0;
  [[nodiscard]] virtual const TimeSource& time() const = 0;
  // Lets at least a little time pass, for the cache and for `time`.
  virtual void pass_a_little() = 0;
};

// The cache, or why there is none here.
using MadeCache = std::variant<std::unique_ptr<CacheUnderTest>, std::string>;

struct CacheKind {
  std::string name;
  std::function<MadeCache(const CacheSetup&, io::LoopGroup&)> make;
};
inline void PrintTo(const CacheKind& kind, std::ostream* out) { *out << kind.name; }

inline Record record_of(std::string bytes, std::uint64_t ms, std::uint64_t op = 0) {
  Record record;
  record.value = {std::move(bytes), "text/plain; charset=utf-8", ValueForm::text};
  record.version = version(ms, op == 0 ? ms : op);
  return record;
}

inline Record tombstone_of(std::uint64_t ms) {
  Record record;
  record.tombstone = true;
  record.version = version(ms, ms);
  return record;
}

// Returns a generation for the nodes that the cache has now, once every loop can use them. It is off if that takes long.
inline CacheGeneration generation_for(Cache& cache, io::LoopGroup& loops, std::uint64_t number = 1) {
  CacheGeneration generation{number, 0};
  bool is_usable = false;
  const auto look = [&]() -> Task<void> {
    const Key any = key("any");
    is_usable = (co_await cache.get(generation, any, OnMiss::change_nothing, soon())).has_value();
  };
  const auto all_can_use_it = [&] {
    generation.layout = cache.layout();
    is_usable = generation.is_on();
    for (std::size_t i = 0; i < loops.size() && is_usable; ++i) io::run_to_end(loops[i], look());
    return is_usable;
  };
  return wait_for(all_can_use_it, std::chrono::seconds(30)) ? generation : CacheGeneration();
}

// Creates an entry as a reader does. Returns whether it was stored.
inline Task<bool> load_entry(Cache& cache, CacheGeneration generation, Key name, std::optional<Record> record) {
  const Result<CacheLookup> missed = co_await cache.get(generation, name, OnMiss::take_token, soon());
  if (!missed || !missed->token) co_return false;
  co_return (co_await cache.fill(generation, name, record, *missed->token, soon())).value_or(false);
}

class CacheContract : public testing::TestWithParam<CacheKind> {
 protected:
  void SetUp() override { make({}); }

  // Instead of the one there is.
  void make(const CacheSetup& setup) {
    under_test_.reset();
    MadeCache made = GetParam().make(setup, loops_);
    if (const auto* why = std::get_if<std::string>(&made)) GTEST_SKIP() << *why;
    under_test_ = std::move(std::get<std::unique_ptr<CacheUnderTest>>(made));
    generation_ = generation_for(cache(), loops_);
  }

  Cache& cache() { return under_test_->cache(); }

  CacheLookup look_up(const std::string& name, OnMiss on_miss = OnMiss::take_token) {
    const Key wanted = key(name);
    return executor_.run(cache().get(generation_, wanted, on_miss, soon())).value();
  }
  // What a reader would answer: the bytes, "(absent)" for a negative entry, "(miss)".
  std::string read(const std::string& name) {
    const CacheLookup found = look_up(name, OnMiss::change_nothing);
    if (!found.record) return "(miss)";
    return found.record->tombstone ? "(absent)" : found.record->value.bytes;
  }
  FillToken token_of(const std::string& name) {
    const CacheLookup found = look_up(name);
    EXPECT_FALSE(found.record.has_value());
    EXPECT_TRUE(found.token.has_value());
    return found.token.value_or(FillToken{});
  }
  bool fill(const std::string& name, std::optional<Record> record, FillToken token) {
    const Key wanted = key(name);
    return executor_.run(cache().fill(generation_, wanted, record, token, soon())).value();
  }
  void load(const std::string& name, Record record) { ASSERT_TRUE(fill(name, std::move(record), token_of(name))); }
  void write(const std::string& name, std::optional<Record> record, MonotonicTime since = MonotonicTime::max()) {
    const std::vector<CacheWrite> writes = {{key(name), std::move(record), since}};
    const Result<void> written = executor_.run(cache().write(generation_, writes, soon()));
    ASSERT_TRUE(written.has_value()) << written.error().message;
  }

  // Lets time pass until it is so, or for longer than anything in these tests should take.
  template <class Condition>
  [[nodiscard]] bool in_time(Condition condition) {
    const std::uint64_t give_up = under_test_->time().wall_ms() + 20'000;
    while (!condition()) {
      if (under_test_->time().wall_ms() > give_up) return false;
      under_test_->pass_a_little();
    }
    return true;
  }

  // Lets time pass until the entry has ended. Returns when the last read began that still found it, or 0. A slow
  // machine can make this time earlier, but never later.
  std::uint64_t last_seen_ms(const std::string& name) {
    std::uint64_t seen = 0;
    EXPECT_TRUE(in_time([&] {
      const std::uint64_t asked = under_test_->time().wall_ms();
      if (read(name) == "(miss)") return true;
      seen = asked;
      return false;
    })) << name;
    return seen;
  }

  io::LoopGroup loops_{"cache", 2};
  TestExecutor executor_;
  std::unique_ptr<CacheUnderTest> under_test_;
  CacheGeneration generation_;
};

}  // namespace armazem::test
