// Cuts the power while clients of the Redis protocol send pipelines. After the next start, each client's pipelines are
// there whole, and all that had been answered.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <random>
#include <thread>

#include "adapters/rocksdb/rocksdb_store.h"
#include "core/counter_text.h"
#include "resp/execution/run.h"
#include "support/deferred_writes.h"
#include "support/mutations.h"
#include "support/run_task.h"
#include "support/temp_dir.h"
#include "support/test_time.h"
#include "support/unreliable_file_system.h"

namespace armazem::test {
namespace {

constexpr std::size_t redis_clients = 3;
constexpr std::uint64_t redis_seeds = 20;

// Runs commands with one key each, as a connection does with those that have arrived together.
std::string run_pipeline(Store& store, const std::vector<std::string>& lines) {
  const auto run = std::make_shared<resp::Run>();
  run->meter.begin_attempt({});
  for (const std::string& line : lines) {
    const std::vector<std::string> words = resp::split_inline(line).value_or(std::vector<std::string>());
    resp::Step& step = run->steps.emplace_back(resp::Step{resp::Step::Kind::command, resp::find_command(words.at(0))});
    step.key_count = 1;
    step.request = resp::Request(std::vector<std::string_view>(words.begin(), words.end()));
    run->keys.push_back({key(words.at(1))});
  }
  const auto written = write_deferred(store, {{}, {run}});
  EXPECT_TRUE(written && written->endings.front() == Ending::done);
  return run->answers;
}

// Three keys count the client's pipelines, each in its own way. Returns the count if they agree.
std::optional<std::int64_t> count_once_more(Store& store, std::size_t client) {
  const std::string name = std::to_string(client);
  const std::string answers =
      run_pipeline(store, {"incr count" + name, "hincrby hash" + name + " field 1", "append text" + name + " x",
                           "set filler" + name + " " + std::string(2000, 'x')});
  const std::string first = answers.substr(0, answers.find('\n') + 1);
  if (answers != first + first + first + "+OK\r\n") return std::nullopt;
  return parse_counter(first.substr(1, first.size() - 3));
}

std::unique_ptr<RocksdbStore> open_for_redis(const std::string& path, std::shared_ptr<UnreliableFileSystem> files,
                                             TestTime& time) {
  RocksdbOptions options;
  options.path = path;
  options.reserve_bytes = 0;
  options.write_buffer_bytes = std::size_t{128} << 10;  // so that flushes happen too
  options.test_file_system = std::move(files);
  return RocksdbStore::open(options, time).value();
}

using Counts = std::array<std::int64_t, redis_clients>;

// Returns what was answered before the cut. `after` gets the files as the next start finds them.
Counts count_until_cut(const std::string& path, const std::string& after, std::mt19937_64& random, TestTime& time) {
  const auto files = std::make_shared<UnreliableFileSystem>(path);
  const auto store = open_for_redis(path, files, time);
  std::array<std::atomic<std::int64_t>, redis_clients> answered{};
  std::atomic<std::uint64_t> pipelines{0};
  std::vector<std::jthread> clients;
  clients.reserve(redis_clients);
  for (std::size_t client = 0; client < redis_clients; ++client) {
    clients.emplace_back([&, client](const std::stop_token& stop) {
      for (; !stop.stop_requested(); ++pipelines) answered.at(client) = count_once_more(*store, client).value_or(0);
    });
  }
  for (const std::uint64_t moment = random() % 200; pipelines < moment;) std::this_thread::yield();
  Counts before{};
  for (std::size_t client = 0; client < redis_clients; ++client) before.at(client) = answered.at(client);
  files->copy_as_after_power_loss(after, random);
  return before;
}

TEST(PowerLoss, KeepsEveryAnsweredPipelineWhole) {
  for (std::uint64_t seed = 1; seed <= redis_seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const TempDir dir;
    TestTime time;
    const std::string after = dir.sub("after");
    const Counts answered = count_until_cut(dir.sub("before"), after, random, time);
    const auto store = open_for_redis(after, std::make_shared<UnreliableFileSystem>(after), time);
    for (std::size_t client = 0; client < redis_clients; ++client) {
      EXPECT_GT(count_once_more(*store, client), answered.at(client)) << "a pipeline is torn or lost";
    }
  }
}

}  // namespace
}  // namespace armazem::test
