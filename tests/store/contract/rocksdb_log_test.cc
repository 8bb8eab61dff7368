// The log is written over zeros. A power failure can leave any sectors of the last write; anything else is damage.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <random>
#include <string>

#include "contract/rocksdb_fixture.h"

namespace armazem::test {
namespace {

constexpr std::size_t disk_sector_bytes = 512;

class RocksdbLog : public RocksdbTest {
 protected:
  void SetUp() override { running_ = open(dir_.sub("running")); }

  static std::filesystem::path log_in(const std::string& directory) {
    std::filesystem::path newest;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
      if (entry.path().extension() == ".wal") newest = std::max(newest, entry.path());
    }
    return newest;
  }

  // Writes a value without zeros, and returns the log.
  std::string write(std::size_t value_bytes) {
    std::string& value = values_.emplace_back(value_bytes, ' ');
    std::ranges::generate(value, [&] { return static_cast<char>('a' + random_() % 26); });
    EXPECT_TRUE(apply(*running_, {put(key_of(values_.size() - 1), value, values_.size())}).has_value());
    std::ifstream file(log_in(dir_.sub("running")), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  static std::string key_of(std::size_t number) { return "key-" + std::to_string(number); }
  static std::size_t content_bytes(const std::string& log) { return log.find_last_not_of('\0') + 1; }

  // Opens a copy of the running database that has this log.
  Result<std::unique_ptr<RocksdbStore>> open_with(const std::string& log) {
    const std::string copy = dir_.sub("copy");
    std::filesystem::remove_all(copy);
    std::filesystem::copy(dir_.sub("running"), copy);
    std::ofstream(log_in(copy), std::ios::binary) << log;
    return with_backup_ ? open_after_backup(copy) : RocksdbStore::open(options_at(copy), time_);
  }

  // A backup must come to the same verdict as the start, and have the same values.
  Result<std::unique_ptr<RocksdbStore>> open_after_backup(const std::string& path) {
    const std::string backup = dir_.sub("backup");
    std::filesystem::remove_all(backup);
    const auto report = back_up(options_at(path), backup);
    auto store = RocksdbStore::open(options_at(path), time_);
    EXPECT_EQ(report ? "" : report.error().message, store ? "" : store.error().message);
    if (!report || !store) return store;
    const auto restored = open(backup);
    for (std::size_t i = 0; i < values_.size(); ++i) EXPECT_EQ(bytes(*restored, key_of(i)), bytes(**store, key_of(i)));
    return store;
  }

  void expect_all_but_the_last(const std::string& log, bool has_last) {
    const auto store = open_with(log);
    ASSERT_TRUE(store.has_value()) << store.error().message;
    for (std::size_t i = 0; i + 1 < values_.size(); ++i) ASSERT_EQ(bytes(**store, key_of(i)), values_[i]) << i;
    EXPECT_EQ(get(**store, key_of(values_.size() - 1)).value().has_value(), has_last);
  }

  void expect_damaged(const std::string& log) {
    const auto store = open_with(log);
    ASSERT_FALSE(store.has_value());
    EXPECT_EQ(store.error().code, ErrorCode::data_damaged) << store.error().message;
  }

  std::unique_ptr<RocksdbStore> running_;
  std::vector<std::string> values_;
  std::mt19937 random_{1};  // NOLINT(bugprone-random-generator-seed): the same cases in each run
  bool with_backup_ = true;
};

TEST_F(RocksdbLog, ASmallWriteDoesNotMakeItLonger) {
  const std::string before = write(100);
  const std::string after = write(100);
  EXPECT_GT(content_bytes(after), content_bytes(before));
  EXPECT_EQ(after.size(), before.size());
  expect_all_but_the_last(after, true);
}

TEST_F(RocksdbLog, AnySectorsOfTheLastWriteMayBeMissing) {
  std::string before = write(100);
  for (const std::size_t value_bytes : {1U, 300U, 2'000U, 9'000U, 20'000U, 10U, 100'000U, 700U}) {
    const std::string after = write(value_bytes);
    const std::size_t size_before = before.size();
    before.resize(after.size());
    for (const unsigned one_in : {2U, 2U, 20U, 1U}) {
      with_backup_ = one_in == 20;  // A backup triples the syncs of a round, so each size gets one.
      std::string left = after;
      for (std::size_t at = 0; at < left.size(); at += disk_sector_bytes) {
        if (random_() % one_in == 0) left.replace(at, disk_sector_bytes, before, at, disk_sector_bytes);
      }
      if (random_() % 2 == 0) left.resize(size_before);  // the new size did not reach the disk
      SCOPED_TRACE(std::to_string(value_bytes) + " bytes, one sector in " + std::to_string(one_in) + " is missing");
      expect_all_but_the_last(left, left.starts_with(std::string_view(after).substr(0, content_bytes(after))));
    }
    before = after;
  }
}

TEST_F(RocksdbLog, AMissingSectorBeforeTheLastWriteIsDamage) {
  for (int i = 0; i < 3; ++i) write(300);
  const std::size_t synced_bytes = content_bytes(write(300));
  const std::string log = write(300);
  for (std::size_t at = 0; at + disk_sector_bytes <= synced_bytes; at += disk_sector_bytes) {
    SCOPED_TRACE(at);
    expect_damaged(std::string(log).replace(at, disk_sector_bytes, disk_sector_bytes, '\0'));
  }
}

TEST_F(RocksdbLog, AFileThatAnotherFollowsHasNoUnfinishedWrite) {
  const std::size_t first_bytes = content_bytes(write(300));
  const std::string log = write(40'000);
  const std::string copy = dir_.sub("two logs");
  std::filesystem::copy(dir_.sub("running"), copy);
  const std::filesystem::path older = log_in(copy);
  running_.reset();  // That begins the next file. The copy gets it, but not the checkpoint.
  for (const std::filesystem::path& file : {log_in(dir_.sub("running")), dir_.path() / "running" / "SYNCED"}) {
    std::filesystem::copy(file, copy, std::filesystem::copy_options::overwrite_existing);
  }
  for (const std::size_t zeros_from : {first_bytes, std::size_t{4'096}}) {  // between two frames, and inside one
    std::ofstream(older, std::ios::binary) << log.substr(0, zeros_from) << std::string(log.size() - zeros_from, '\0');
    const auto store = open_after_backup(copy);
    ASSERT_FALSE(store.has_value()) << zeros_from;
    EXPECT_EQ(store.error().code, ErrorCode::data_damaged) << store.error().message;
  }
  std::ofstream(older, std::ios::binary) << log;
  EXPECT_EQ(bytes(*open(copy), key_of(1)), values_[1]);
}

TEST_F(RocksdbLog, AValueThatHoldsACopyOfTheLogIsNoFrame) {
  for (int i = 0; i < 5; ++i) write(300);
  const std::string before = write(300);
  values_.push_back(std::string(1'000, 'x') + before.substr(0, content_bytes(before)) + "end");
  ASSERT_TRUE(apply(*running_, {put(key_of(values_.size() - 1), values_.back(), values_.size())}).has_value());
  std::ifstream file(log_in(dir_.sub("running")), std::ios::binary);
  std::string log{std::istreambuf_iterator<char>(file), {}};
  const std::size_t lost_at = (content_bytes(before) / disk_sector_bytes + 1) * disk_sector_bytes;
  expect_all_but_the_last(log.replace(lost_at, disk_sector_bytes, disk_sector_bytes, '\0'), false);
}

TEST_F(RocksdbLog, AChangedByteIsDamage) {
  const std::size_t second_at = content_bytes(write(50));
  const std::size_t last_at = content_bytes(write(50));
  const std::string log = write(50);
  const auto changed_at = [&](std::size_t at) {
    std::string changed = log;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    return changed;
  };
  for (std::size_t at = second_at; at < second_at + 40; at += 3) {  // the frame's head, and its body
    SCOPED_TRACE(at);
    expect_damaged(changed_at(at));
  }
  expect_damaged(changed_at(last_at + 60));
}

}  // namespace
}  // namespace armazem::test
