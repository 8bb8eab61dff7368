// A backup shows one moment of a store that goes on working, and a copy of it that was cut off is refused.
// rocksdb_open_test.cc and rocksdb_log_test.cc try it on damaged stores.
#include <atomic>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/held_files.h"
#include "adapters/rocksdb/record_codec.h"
#include "contract/rocksdb_fixture.h"

namespace armazem::test {
namespace {

class RocksdbBackup : public RocksdbTest {
 protected:
  static constexpr int keys = 16;

  // Every few rounds cause a flush.
  RocksdbOptions busy_options() {
    RocksdbOptions options = options_at(dir_.sub("data"));
    options.write_buffer_bytes = std::size_t{1} << 20;
    return options;
  }

  static std::string value_of(std::uint64_t round) { return std::to_string(round) + std::string(4'000, ' '); }

  // Gives all keys the same value, in one batch.
  static bool write_round(TestExecutor& executor, Store& store, std::uint64_t round) {
    std::vector<Mutation> batch;
    batch.reserve(keys);
    for (int i = 0; i < keys; ++i) batch.push_back(put("key-" + std::to_string(i), value_of(round), round));
    return executor.run(store.apply(std::move(batch), {}, soon())).has_value();
  }

  // The round that all keys have.
  std::uint64_t round_in(Store& store) {
    const std::string first = bytes(store, "key-0");
    for (int i = 1; i < keys; ++i) EXPECT_TRUE(bytes(store, "key-" + std::to_string(i)) == first) << i;
    return std::stoull(first);
  }

  static std::filesystem::path file_with(const std::string& directory, const std::string& part) {
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
      if (entry.path().filename().string().contains(part)) return entry.path();
    }
    return {};
  }
};

TEST_F(RocksdbBackup, EachShowsOneMomentWhileTablesAreFlushedAndMerged) {
  const auto store = open(busy_options());
  ASSERT_TRUE(write_round(executor_, *store, 1));
  std::atomic<std::uint64_t> acknowledged{1};
  const std::jthread writer([&](const std::stop_token& stop) {
    TestExecutor executor;
    while (!stop.stop_requested() && write_round(executor, *store, acknowledged + 1)) ++acknowledged;
  });
  for (int i = 0; i < 5; ++i) {
    const std::uint64_t before = acknowledged;
    ASSERT_TRUE(eventually([&] { return acknowledged > before + 10; }));
    const std::uint64_t promised = acknowledged;
    const std::string backup = dir_.sub("backup-" + std::to_string(i));
    const auto report = back_up(busy_options(), backup);
    ASSERT_TRUE(report.has_value()) << report.error().message;
    EXPECT_GE(round_in(*open(backup)), promised);
  }
}

TEST_F(RocksdbBackup, HeldFilesOutlastAllThatTheServerDeletes) {
  const RocksdbOptions options = busy_options();
  ASSERT_TRUE(write_round(executor_, *open(options), 1));  // closing leaves it in a table
  auto store = open(options);
  ASSERT_TRUE(write_round(executor_, *store, 2));
  const auto files = rocks::hold_files(options.path);
  ASSERT_TRUE(files.has_value()) << files.error().message;
  store = nullptr;
  ASSERT_TRUE(write_round(executor_, *open(options), 3));
  std::filesystem::remove_all(options.path);

  rocks::Engine held(options, *files);
  const auto unfinished = rocks::open_and_check(options.path, held, rocks::Replay::in_memory);
  ASSERT_TRUE(unfinished.has_value()) << unfinished.error().message;
  std::string stored;
  ASSERT_TRUE(held.find_in(rocks::records_at, "key-0", stored).ok());
  EXPECT_EQ(rocks::decode(stored).value().value.bytes, value_of(2));
}

TEST_F(RocksdbBackup, ACopyWithAManifestThatWasCutOffIsWholeOrRefused) {
  ASSERT_TRUE(write_round(executor_, *open(busy_options()), 1));
  const std::string backup = dir_.sub("backup");
  ASSERT_TRUE(back_up(busy_options(), backup).has_value());
  const std::filesystem::path manifest = file_with(backup, "MANIFEST-");
  int refused = 0;
  constexpr std::uintmax_t step = 7;  // no entry is shorter
  for (std::uintmax_t size = std::filesystem::file_size(manifest); size > step; size -= step) {
    SCOPED_TRACE(size);
    std::filesystem::resize_file(manifest, size);
    rocks::Engine engine(options_at(backup));
    const auto unfinished = rocks::open_and_check(backup, engine, rocks::Replay::in_memory);
    if (!unfinished) {
      EXPECT_EQ(unfinished.error().code, ErrorCode::data_damaged) << unfinished.error().message;
      ++refused;
      continue;
    }
    ASSERT_FALSE(*unfinished);
    std::string stored;
    EXPECT_TRUE(engine.db->Get({}, engine.records(), "key-0", &stored).ok());
  }
  EXPECT_GT(refused, 0);
}

TEST_F(RocksdbBackup, OneThatWasInterruptedIsNoDatabase) {
  const RocksdbOptions options = options_at(dir_.sub("interrupted"));
  ASSERT_TRUE(rocks::Engine::open(options, rocks::OpenMode::backup, nullptr).has_value());
  const auto store = RocksdbStore::open(options, time_);
  ASSERT_FALSE(store.has_value());
  EXPECT_NE(store.error().message.find("a backup that was interrupted"), std::string::npos) << store.error().message;
}

// A backup of 0.2.0 has no noted time, like this store that never swept.
TEST_F(RocksdbBackup, WithoutANotedTimeTheNewestVersionGuardsTheClock) {
  ASSERT_TRUE(apply(*open(busy_options()), {put("a", "v", 9), put("b", "v", 5)}).has_value());
  time_.set_wall_ms(epoch_ms + 7'200'000);
  const auto store = open(busy_options());
  EXPECT_EQ(executor_.run(store->expire({}, soon())).value().trusted_ms, epoch_ms + 9);
}

}  // namespace
}  // namespace armazem::test
