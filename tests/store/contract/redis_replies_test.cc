// The cache against a node that answers in every wrong way: each call ends, with an error the caller can act on, and
// nothing that was said wrongly is believed.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <thread>
#include <vector>

#include "adapters/redis/cluster.h"
#include "contract/cache_contract.h"
#include "core/time.h"
#include "io/io_loop.h"
#include "support/fake_redis.h"
#include "support/redis_cluster.h"

namespace armazem::test {
namespace {

using namespace std::chrono_literals;
using Command = FakeRedis::Command;
using Afterwards = FakeRedis::Afterwards;
using Said = std::optional<std::string>;

class RedisReplies : public testing::Test {
 protected:
  RedisReplies() {
    open([](RedisOptions&) {});
    generation_ = generation_for(*cache_, loops_);  // The node stays the same when the cache is opened again.
  }

  template <class Change>
  void open(Change change) {
    cache_.reset();
    RedisOptions options = parse_redis_url(node_.url()).value();
    options.command_timeout = 10s;
    options.connect_timeout = 10s;
    options.breaker_open = 50ms;
    change(options);
    cache_ = make_redis_cache(options, loops_, time_).value();
  }

  // A test that waits for the timeout needs a short one. On a busy machine, it may also end the first calls.
  void open_with_timeout(std::chrono::milliseconds timeout) {
    open([&](RedisOptions& options) { options.command_timeout = timeout; });
    EXPECT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
  }

  // From now on that is the answer to that command.
  void say(const std::string& name, std::string bytes, Afterwards afterwards = Afterwards::go_on) {
    const auto answer = [name, bytes](const Command& command) -> Said {
      if (command[0] != name) return std::nullopt;
      return bytes;
    };
    node_.answer_with(answer, afterwards);
  }

  Result<CacheLookup> get(const std::string& name = "k") {
    const Key wanted = key(name);
    return executor_.run(cache_->get(generation_, wanted, OnMiss::take_token, soon()));
  }
  Result<void> put() {
    const std::vector<CacheWrite> writes = {{key("k"), record_of("v", 1)}};
    return executor_.run(cache_->write(generation_, writes, soon()));
  }
  // The node's word is not believed, and the caller told to go elsewhere.
  void expect_unavailable(const std::string& part, const std::string& name = "k") {
    const auto found = get(name);
    ASSERT_FALSE(found.has_value());
    EXPECT_EQ(found.error().code, ErrorCode::unavailable);
    EXPECT_NE(found.error().message.find(part), std::string::npos) << found.error().message;
  }
  void expect_works_again() {
    node_.answer_with(nullptr);
    EXPECT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
  }

  static std::string entry(std::uint64_t generation, const std::string& value) {
    return redis::encode_entry(record_of(value, 1), generation, 1);
  }

  SystemTime time_;
  FakeRedis node_;
  io::LoopGroup loops_{"cache", 1};
  TestExecutor executor_;
  std::unique_ptr<Cache> cache_;
  CacheGeneration generation_;
};

TEST_F(RedisReplies, WhatIsNotTheProtocolEndsTheConnection) {
  for (const std::string bytes :
       {"?what\r\n", "$abc\r\n", "*2147483647\r\n", "*1\r\n$1\r\na\r\n", "*0\r\n", "$-7\r\n", ":12x\r\n", "\r\n"}) {
    ASSERT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
    const double before = metric_value("armazem_redis_failures_total", "protocol");
    say("GET", bytes);
    const auto found = get();
    ASSERT_FALSE(found.has_value()) << bytes;
    EXPECT_EQ(found.error().code, ErrorCode::unavailable);
    EXPECT_EQ(metric_value("armazem_redis_failures_total", "protocol"), before + 1) << bytes;
    expect_works_again();
  }
}

TEST_F(RedisReplies, AReplyOfAnotherKindIsAnError) {
  for (const std::string bytes : {":1\r\n", "+OK\r\n", "-WRONGTYPE Operation against a key\r\n",
                                  "-NOPERM this user has no permissions\r\n", "-ERR unknown\r\n"}) {
    say("GET", bytes);
    EXPECT_FALSE(get().has_value()) << bytes;
    node_.answer_with(nullptr);
    EXPECT_TRUE(get().has_value()) << "the connection is in order";
  }
  say("EVALSHA", "+OK\r\n");
  EXPECT_FALSE(put().has_value());
  say("EVALSHA", "$-1\r\n");
  EXPECT_FALSE(get().has_value());
}

// The reply behind it would be taken for that of the next request.
TEST_F(RedisReplies, AReplyThatNobodyAskedForEndsTheConnection) {
  say("GET", "$-1\r\n" + FakeRedis::bulk(entry(1, "of another key")));
  for (int i = 0; i < 50; ++i) {
    const auto found = get();
    EXPECT_FALSE(found && found->record) << found->record->value.bytes;
  }
  EXPECT_GT(metric_value("armazem_redis_failures_total", "protocol"), 0);
  expect_works_again();
}

TEST_F(RedisReplies, ALateReplyIsNotTakenForTheNext) {
  open_with_timeout(200ms);
  const double timeouts = metric_value("armazem_redis_failures_total", "timeout");
  std::atomic<bool> is_asked = false;
  std::atomic<bool> may_answer = false;
  node_.answer_with([&](const Command& command) -> Said {
    if (command[0] != "GET" || !command[1].ends_with("late")) return std::nullopt;
    is_asked = true;
    may_answer.wait(false);
    return FakeRedis::bulk(entry(1, "late"));
  });
  // On a busy machine, a command in the background may time out first. Then the request does not reach the node.
  const auto node_keeps_the_request = [&] {
    expect_unavailable("no answer", "late");
    return is_asked.load();
  };
  EXPECT_TRUE(wait_for(node_keeps_the_request, 20s));
  EXPECT_TRUE(wait_for([&] { return metric_value("armazem_redis_failures_total", "timeout") > timeouts; }, 20s));
  may_answer = true;
  may_answer.notify_all();
  Result<CacheLookup> next;
  EXPECT_TRUE(wait_for([&] { return (next = get()).has_value(); }, 20s));
  EXPECT_FALSE(next && next->record);
  node_.answer_with(nullptr);
}

// Large replies in one line: the last request is older than the timeout, but the connection is in order.
TEST_F(RedisReplies, ASlowNodeThatGoesOnAnsweringKeepsItsConnection) {
  open_with_timeout(5s);  // Only a pause of this machine that is nearly as long would look like a silent node.
  const double connects = metric_value("armazem_redis_connects_total", "connected");
  node_.answer_with([](const Command& command) -> Said {
    if (command[0] == "GET") std::this_thread::sleep_for(300ms);  // the slow node; the test itself waits for answers
    return std::nullopt;
  });
  std::vector<std::jthread> clients;
  for (int i = 0; i < 20; ++i) {
    clients.emplace_back([&] {
      TestExecutor executor;
      const Key wanted = key("k");
      (void)executor.run(cache_->get(generation_, wanted, OnMiss::take_token, soon()));
    });
  }
  clients.clear();  // joins them
  node_.answer_with(nullptr);
  EXPECT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
  EXPECT_EQ(metric_value("armazem_redis_connects_total", "connected"), connects);
}

TEST_F(RedisReplies, AConnectionThatIsCutFailsThoseThatWaitAndIsMadeAgain) {
  ASSERT_TRUE(get().has_value());
  const double connects = metric_value("armazem_redis_connects_total", "connected");
  for (int i = 0; i < 5; ++i) {
    node_.hang_up();
    EXPECT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
  }
  EXPECT_GE(metric_value("armazem_redis_connects_total", "connected"), connects + 5);
}

TEST_F(RedisReplies, ADamagedEntryIsNotServed) {
  const std::string whole = entry(1, "value");
  say("GET", FakeRedis::bulk(whole));
  ASSERT_EQ(get().value().record.value().value.bytes, "value");
  std::string nil_version = whole;
  nil_version.replace(1, 16, 16, '\0');
  std::string wrong_flags = whole;
  wrong_flags[33] = '\x7f';
  const std::vector<std::string> damaged = {"", "E", "X" + whole.substr(1), whole.substr(0, 20), whole.substr(0, 36), nil_version,
                                            wrong_flags, "L12345678"};
  for (const std::string& bytes : damaged) {
    say("GET", FakeRedis::bulk(bytes));
    const auto found = get();
    ASSERT_TRUE(found.has_value());
    EXPECT_FALSE(found->record.has_value()) << bytes.size() << " bytes";
  }
  EXPECT_EQ(metric_value("armazem_redis_gets_total", "damaged"), static_cast<double>(damaged.size()));
  say("GET", FakeRedis::bulk(entry(2, "of another generation")));
  EXPECT_FALSE(get().value().record.has_value());
  EXPECT_EQ(metric_value("armazem_redis_gets_total", "other-generation"), 1);
}

// The other node may have old entries of the same generation.
TEST_F(RedisReplies, NoRedirectionIsFollowed) {
  for (const std::string& bytes : {"-MOVED 1 " + node_.address() + "\r\n", "-ASK 1 " + node_.address() + "\r\n",
                                   std::string("-MOVED\r\n"), std::string("-TRYAGAIN later\r\n")}) {
    say("GET", bytes);
    const int before = node_.count("GET");
    expect_unavailable(bytes.substr(1, 3));
    EXPECT_EQ(node_.count("GET"), before + 1) << bytes;
  }
  expect_works_again();
}

// It may have loaded an older state from its disk.
TEST_F(RedisReplies, ANodeThatHasRestartedNeedsANewGeneration) {
  say("INFO", FakeRedis::bulk("run_id:another process\r\n"));
  node_.hang_up();
  ASSERT_TRUE(wait_for([&] { return cache_->layout() != 0 && cache_->layout() != generation_.layout; }, 20s));
  expect_unavailable("not those of the generation");
  generation_ = generation_for(*cache_, loops_, 2);
  EXPECT_TRUE(get().has_value());
}

TEST_F(RedisReplies, ANodeThatRefusesIsLeftAloneAndAskedAgainInTheBackground) {
  for (const std::string word : {"CLUSTERDOWN", "LOADING", "READONLY", "MASTERDOWN", "BUSY"}) {
    ASSERT_TRUE(wait_for([&] { return get().has_value(); }, 20s));
    const double openings = metric_value("armazem_redis_breaker_openings_total");
    node_.answer_with([word](const Command& command) -> Said {
      if (command[0] != "GET" && command[0] != "PING") return std::nullopt;
      return "-" + word + " not now\r\n";
    });
    const int before = node_.count("GET");
    for (int i = 0; i < 50; ++i) expect_unavailable(word);
    // A ping that is refused on a slow machine counts, too: as an opening, or as one of the failures in a row.
    EXPECT_GE(metric_value("armazem_redis_breaker_openings_total"), openings + 1) << word;
    EXPECT_GT(node_.count("GET"), before);
    EXPECT_LE(node_.count("GET"), before + redis::breaker_failures_max) << "no request is used to probe";
    const int pings = node_.count("PING");
    EXPECT_TRUE(wait_for([&] { return node_.count("PING") > pings; }, 20s));
    EXPECT_FALSE(get().has_value());
    expect_works_again();
  }
}

TEST_F(RedisReplies, WhenTheMemoryIsFullTheOldEntryGoes) {
  node_.answer_with([](const Command& command) -> Said {
    if (command[0] != "EVALSHA") return std::nullopt;
    return "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
  });
  EXPECT_TRUE(put().has_value());
  EXPECT_EQ(node_.count("DEL"), 1);
}

TEST_F(RedisReplies, HalfAReplyIsNoAnswer) {
  open_with_timeout(200ms);
  say("GET", FakeRedis::bulk(entry(1, "value")).substr(0, 20), Afterwards::fall_silent);
  expect_unavailable("no answer");
  expect_works_again();
}

TEST_F(RedisReplies, RequestsBeyondTheBoundAreRefusedAtOnce) {
  open([](RedisOptions& options) { options.waiting_max = 4; });
  expect_works_again();
  say("GET", "", Afterwards::fall_silent);
  int overloaded = 0;
  int unavailable = 0;
  const Key wanted = key("k");
  const auto reader = [&]() -> Task<void> {
    const auto found = co_await cache_->get(generation_, wanted, OnMiss::take_token, soon());
    overloaded += !found && found.error().code == ErrorCode::overloaded ? 1 : 0;
    unavailable += !found && found.error().code == ErrorCode::unavailable ? 1 : 0;
    if (overloaded == 6 && unavailable == 0) node_.hang_up();  // That ends those that wait.
  };
  const auto root = [&]() -> Task<void> {
    TaskScope scope(loops_[0]);
    for (int i = 0; i < 10; ++i) scope.spawn(reader());
    co_await scope.join();
  };
  io::run_to_end(loops_[0], root());
  EXPECT_GE(overloaded, 6);
  EXPECT_EQ(overloaded + unavailable, 10);
  EXPECT_GE(metric_value("armazem_redis_failures_total", "overloaded"), 6);
  expect_works_again();
}

TEST_F(RedisReplies, AViewThatMakesNoSenseIsNotTaken) {
  open([](RedisOptions& options) { options.refresh_period = 20ms; });
  expect_works_again();
  for (const std::string& bytes : {FakeRedis::bulk("garbage\n"), FakeRedis::bulk(""), std::string("-ERR no\r\n"),
                                   std::string(":1\r\n"), FakeRedis::bulk(node_.nodes().substr(0, 90))}) {
    say("CLUSTER", bytes);
    const double rounds = metric_value("armazem_redis_refreshes_total", "done");
    ASSERT_TRUE(wait_for([&] { return metric_value("armazem_redis_refreshes_total", "done") >= rounds + 2; }, 20s));
    EXPECT_TRUE(get().has_value()) << "the last good view holds";
  }
}

TEST_F(RedisReplies, AWrongPasswordShowsInTheHealth) {
  say("AUTH", "-WRONGPASS invalid username-password pair\r\n");
  open([](RedisOptions& options) { options.password = "secret-word"; });
  EXPECT_TRUE(wait_for([&] { return cache_->health().detail.find("WRONGPASS") != std::string::npos; }, 20s));
  EXPECT_FALSE(cache_->health().ok);
  EXPECT_EQ(cache_->health().detail.find("secret-word"), std::string::npos);
  expect_unavailable("");
  expect_works_again();
  EXPECT_TRUE(wait_for([&] { return cache_->health().ok; }, 20s));
}

TEST_F(RedisReplies, AUserWithoutTheRightsShowsInTheHealth) {
  say("EVALSHA", "-ERR The user executing the script can't run this command or subcommand script: x\r\n");
  EXPECT_FALSE(get().has_value());
  EXPECT_TRUE(wait_for([&] { return cache_->health().detail.find("getrange") != std::string::npos; }, 20s));
  EXPECT_FALSE(cache_->health().ok);
  expect_works_again();
  EXPECT_TRUE(wait_for([&] { return cache_->health().ok; }, 20s)) << cache_->health().detail;
}

}  // namespace
}  // namespace armazem::test
