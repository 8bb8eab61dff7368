// When room is short, the oldest tombstones go. With room, nothing goes early.
#include <random>
#include <string>
#include <vector>

#include "contract/rocksdb_fixture.h"
#include "core/mutation_receipt.h"
#include "support/tmpfs.h"

namespace armazem::test {
namespace {

class RocksdbEviction : public RocksdbTest {
 protected:
  void SetUp() override {
    if (!disk_.mounted()) GTEST_SKIP() << disk_.why_not();
    options_.reserve_bytes = reserve_bytes;
    options_.change_log_bytes_max = std::size_t{2} << 20;
    store_ = open(options_);
  }

  // The names do not compress, and their order is not that of their times.
  std::string next_name() {
    std::string name(100, ' ');
    for (char& letter : name) letter = static_cast<char>('a' + random_() % 26);
    return name;
  }
  // Writes a thousand in each millisecond. Afterwards, all are in tables, and no hot record hides their removal.
  template <class Make>
  void write_thousands(std::uint64_t thousands, const Make& make) {
    for (std::uint64_t ms = 1; ms <= thousands; ++ms) {
      std::vector<Mutation> batch;
      while (batch.size() < 1'000) batch.push_back(make(ms));
      samples_.push_back(batch.front());
      ASSERT_TRUE(apply(*store_, std::move(batch)).has_value());
    }
    time_.set_wall_ms(epoch_ms + 1'000);
    store_.reset();
    store_ = open(options_);
  }
  void sweep() {
    while (executor_.run(store_->expire({}, soon())).value().more) {
    }
  }
  bool has(const Key& wanted) {
    // Unlike `get`, several keys at one moment are not offered to the hot records.
    const std::vector<DeclaredKey> keys(300, DeclaredKey{wanted});
    return executor_.run(store_->get_many(keys, 1'000'000, soon())).value().records.front().has_value();
  }
  bool has_receipt(const Mutation& write) { return has(receipt_key_of(write.key, write.version.op())); }

  static constexpr std::uint64_t reserve_bytes = std::uint64_t{64} << 20;
  Tmpfs disk_{std::size_t{256} << 20};
  RocksdbOptions options_ = options_at(disk_.sub("data"));
  std::unique_ptr<RocksdbStore> store_;
  std::minstd_rand random_{1};
  std::vector<Mutation> samples_;  // The oldest is first.
};

TEST_F(RocksdbEviction, TheOldestTombstonesGoFirstAndOnlyWhenRoomIsShort) {
  write_thousands(40, [this](std::uint64_t ms) { return remove(next_name(), ms); });
  sweep();
  ASSERT_TRUE(has(samples_.front().key));

  disk_.fill_until(reserve_bytes + (std::uint64_t{16} << 20));
  ASSERT_TRUE(eventually([this] {
    sweep();
    return !has(samples_.front().key);
  }));
  EXPECT_TRUE(has(samples_.back().key));
  const auto verdict_of_import = [this](const Mutation& deletion) {
    return apply(*store_, {put(deletion.key.text(), "imported", 0, 777)}).value().front().verdict;
  };
  EXPECT_EQ(verdict_of_import(samples_.front()), Verdict::applied);
  EXPECT_EQ(verdict_of_import(samples_.back()), Verdict::superseded);
}

TEST_F(RocksdbEviction, WithRoomReceiptsStay) {
  std::uint64_t op = 0;
  write_thousands(100, [&op](std::uint64_t ms) {
    ++op;
    Mutation write = put("key " + std::to_string(op), "v", ms, op);
    write.keeps_receipt = true;
    return write;
  });
  time_.set_wall_ms(epoch_ms + 590'000);
  sweep();
  EXPECT_TRUE(has_receipt(samples_.front()));
}

}  // namespace
}  // namespace armazem::test
