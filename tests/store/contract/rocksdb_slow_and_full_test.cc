// A worker that times out loses the job that it is moving. So a disk that is slow and full holds up no write for long.
#include "adapters/rocksdb/engine.h"
#include "contract/rocksdb_fixture.h"
#include "support/scripted_transaction.h"
#include "support/tmpfs.h"
#include "support/unreliable_file_system.h"

namespace armazem::test {
namespace {

Script setting(const std::string& name, const std::string& bytes, TransactionView::Write write) {
  return script({name}, [=](TransactionView& view) {
    view.put(0, text_value(bytes), std::nullopt, write);
    view.commit();
    return "";
  });
}

class SlowAndFull : public RocksdbTest {
 protected:
  void SetUp() override {
    if (!disk_.mounted()) GTEST_SKIP() << disk_.why_not();
    RocksdbOptions options = options_at(disk_.sub("data"));
    std::filesystem::create_directory(options.path);
    options.reserve_bytes = std::uint64_t{32} << 20;
    options.test_file_system = files_ = std::make_shared<UnreliableFileSystem>(options.path);
    store_ = open(options);
  }
  void TearDown() override {
    if (files_) files_->release_reads();
  }

  // A flush ends by reading its table.
  void begin_endless_flush() {
    files_->hold_reads(".sst");
    ASSERT_TRUE(apply(*store_, {put("large", std::string(std::size_t{9} << 20, 'x'), 1)}).has_value());
    ASSERT_TRUE(eventually([this] { return files_->held_reads() > 0; }));
  }

  std::vector<Ending> endings(std::vector<std::shared_ptr<Transaction>> transactions) {
    const Deadline deadline = soon();
    const Result<BatchResult> result = executor_.run(store_->write({{}, std::move(transactions)}, {}, deadline));
    EXPECT_FALSE(deadline.expired(MonotonicClock::now()));
    return result.value().endings;
  }

  Tmpfs disk_{std::size_t{96} << 20};
  std::shared_ptr<UnreliableFileSystem> files_;
  std::unique_ptr<RocksdbStore> store_;
};

TEST_F(SlowAndFull, WritesPassAFlushThatTakesLong) {
  begin_endless_flush();
  disk_.fill_until(std::size_t{36} << 20);
  EXPECT_EQ(endings({increment("counter")}), std::vector{Ending::done});
}

TEST_F(SlowAndFull, ATransactionThatWaitsForRoomMakesWay) {
  begin_endless_flush();
  disk_.fill_until(std::size_t{12} << 20);
  EXPECT_EQ(endings({increment("counter")}), std::vector{Ending::postponed});
  EXPECT_EQ(bytes(*store_, "counter"), "(none)");
}

TEST_F(SlowAndFull, AdmittedTransactionsShareOneSyncAndSeeNothingOfRefusedOnes) {
  disk_.fill_until(std::size_t{30} << 20);
  const auto producer = [] { return setting("counter", "1000000", TransactionView::Write::replacement); };
  const Script last = increment("counter");
  EXPECT_EQ(endings({increment("counter"), producer(), increment("other"), last}),
            (std::vector{Ending::done, Ending::refused, Ending::done, Ending::done}));
  EXPECT_EQ(last->answer, "2");
  EXPECT_EQ(bytes(*store_, "counter"), "2");
  EXPECT_EQ(metric_value("armazem_store_batches_total"), 1);
}

TEST_F(SlowAndFull, TheTransactionsOfABatchShareTheirPartOfTheReserve) {
  disk_.fill_until(std::size_t{31} << 20);
  const auto edit = [](const char* name) {
    return setting(name, std::string(1'500'000, 'x'), TransactionView::Write::edit);
  };
  EXPECT_EQ(endings({edit("a"), edit("b"), edit("c")}), (std::vector{Ending::done, Ending::done, Ending::refused}));
  EXPECT_EQ(endings({edit("d"), edit("a")}), (std::vector{Ending::refused, Ending::done}));
}

TEST_F(SlowAndFull, RocksdbMayLogWithoutAFreeByte) {
  const auto engine = rocks::Engine::open(options_at(disk_.sub("other")), rocks::OpenMode::first, nullptr).value();
  std::ofstream rest(disk_.sub("filler"));
  while (rest << std::string(4096, 'x')) rest.flush();
  ASSERT_EQ(disk_.free_bytes(), 0U);
  const std::shared_ptr<rocksdb::Logger> logger = engine->db->GetDBOptions().info_log;
  for (int line = 0; line < 1000; ++line) rocksdb::Error(logger, "a line that finds no room");
  rest.close();
  disk_.make_room();
  const std::uintmax_t logged_bytes = std::filesystem::file_size(disk_.sub("other/LOG"));
  rocksdb::Error(logger, "a line that does");
  EXPECT_GT(std::filesystem::file_size(disk_.sub("other/LOG")), logged_bytes);
}

}  // namespace
}  // namespace armazem::test
