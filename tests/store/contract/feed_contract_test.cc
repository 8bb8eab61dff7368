// The feeds that need no server: memory, and RocksDB in a temporary directory.
#include "contract/feed_contract.h"

#include "adapters/memory/memory_store.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "core/metrics.h"
#include "support/temp_dir.h"

namespace armazem::test {
namespace {

class MemoryFeed final : public FeedUnderTest {
 public:
  explicit MemoryFeed(const TimeSource& time) : store_(time) {}
  Store& store() override { return store_; }
  ChangeLog& log() override { return store_; }
  Feed& feed() override { return store_.feed(); }

 private:
  MemoryStore store_;
};

class RocksdbFeed final : public FeedUnderTest {
 public:
  explicit RocksdbFeed(const TimeSource& time)
      : store_(RocksdbStore::open({.path = directory_.sub("data"), .reserve_bytes = 0}, time).value()) {}
  Store& store() override { return *store_; }
  ChangeLog& log() override { return *store_; }
  Feed& feed() override { return store_->feed(); }

 private:
  TempDir directory_;
  std::unique_ptr<RocksdbStore> store_;
};

template <class UnderTest>
std::unique_ptr<FeedUnderTest> make_feed(const TimeSource& time) {
  return std::make_unique<UnderTest>(time);
}

INSTANTIATE_TEST_SUITE_P(Stores, FeedContract,
                         testing::Values(FeedKind{"memory", make_feed<MemoryFeed>},
                                         FeedKind{"rocksdb", make_feed<RocksdbFeed>}),
                         [](const auto& kind) { return kind.param.name; });

TEST(RocksdbFeedTest, AMessageAloneNeedsNoSync) {
  const TestTime time;
  RocksdbFeed rocks(time);
  FeedRecorder recorder(rocks.feed());
  const double syncs = metric_value("armazem_store_batches_total");
  Batch batch{{}, {publishing("c", "m")}};
  ASSERT_TRUE(run_task(rocks.store().write(std::move(batch), {}, soon())).has_value());
  EXPECT_EQ(recorder.lines(), FeedLines({"plain c m"}));
  EXPECT_EQ(metric_value("armazem_store_batches_total"), syncs);
}

}  // namespace
}  // namespace armazem::test
