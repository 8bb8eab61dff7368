// The packer on the real store, through failed writes and power losses. Each object is compared with the store's own
// content at its position, which does not come from the logs.
#include <gtest/gtest.h>

#include <random>
#include <set>

#include "adapters/rocksdb/restore.h"
#include "archive/packer.h"
#include "archive/restore.h"
#include "archive/sender.h"
#include "support/memory_bucket.h"
#include "support/mutations.h"
#include "support/run_task.h"
#include "support/temp_dir.h"
#include "support/test_time.h"
#include "support/unreliable_file_system.h"

namespace armazem::test {
namespace {

class ArchivedStore : public testing::TestWithParam<unsigned> {
 protected:
  void SetUp() override {
    time_.hold_still();
    options_.change_bytes_max = options_.slice_bytes_max = 30'000;
    options_.pass_after_bytes_min = 2'000'000;
    open(new_path());
  }

  std::string new_path() { return folder_.sub(std::to_string(++paths_)); }
  static RocksdbOptions store_options(const std::string& path) {
    RocksdbOptions options;
    options.path = path;
    options.block_cache_bytes = std::size_t{8} << 20;
    options.write_buffer_bytes = std::size_t{256} << 10;  // So files of the log end often.
    options.change_log_bytes_max = std::size_t{256} << 10;
    options.keeps_logs = true;
    options.test_file_system = std::make_shared<UnreliableFileSystem>(path);
    return options;
  }
  void open(const std::string& path) {
    const RocksdbOptions options = store_options(path);
    files_ = std::static_pointer_cast<UnreliableFileSystem>(options.test_file_system);
    store_ = RocksdbStore::open(options, time_).value();
    ASSERT_TRUE(packer_.emplace(store_->archive_source(), outbox_, options_, time_, identity_).begin());
    note_content();
  }

  // It leaves out the trusted time, which a start may add, and the tombstones that a record hides. The store keeps those
  // only if a checkpoint or a list came between the two writes.
  static std::pair<std::uint64_t, std::size_t> content_of(RocksdbStore& store) {
    const auto all = store.archive_source().read({std::nullopt, "", 0, std::size_t{8} << 20}).value().value();
    constexpr std::uint8_t records = 0;
    constexpr std::uint8_t tombstones = 2;
    constexpr std::uint8_t meta = 3;
    std::set<std::string_view> keys;
    std::string content;
    for (ByteReader in(all.entries); !in.rest().empty();) {
      const ArchiveEntry entry = ArchiveEntry::read_from(in);
      if (entry.family == records) keys.insert(entry.key);
      if (entry.family != meta && (entry.family != tombstones || !keys.contains(entry.key))) entry.append_to(content);
    }
    return {all.position, std::hash<std::string>()(content)};
  }
  void note_content() {
    const auto [position, digest] = content_of(*store_);
    contents_[position] = digest;
  }

  bool write() {
    std::vector<Mutation> batch;
    for (std::uint64_t count = 1 + random_() % 4; count > 0; --count) {
      const std::string name = std::to_string(random_() % 50);
      const std::string value(random_() % (random_() % 20 == 0 ? 70'000 : 2000), static_cast<char>('a' + ms_++ % 26));
      batch.push_back(random_() % 4 == 0 ? remove(name, ms_) : expiring(put(name, value, ms_), 99'000'000 + ms_));
    }
    const bool is_done = executor_.run(store_->apply(std::move(batch), {}, Deadline::none())).has_value();
    note_content();
    return is_done;
  }
  void work() {
    for (std::uint64_t count = random_() % 40; count > 0; --count) {
      ASSERT_TRUE(write());
      if (random_() % 4 == 0) step();
    }
  }
  archive::Packer::Next step() {
    const auto next = packer_->step().value();
    while (sender_.step().value()) {
    }
    return next;
  }

  void expect_restores() {
    while (step() != archive::Packer::Next::after_interval) {
    }
    const archive::ObjectHead newest = archive::choose_state(bucket_, {}).value();
    EXPECT_EQ(newest.position, content_of(*store_).first);
    expect_restore(newest);
    for (int i = 0; i < 5; ++i) {
      if (const auto last = archive::choose_state(bucket_, {.number = 1 + random_() % newest.number}))
        expect_restore(*last);
    }
  }
  void expect_restore(const archive::ObjectHead& last) {
    const auto fill = [&](const RestoreSteps::Apply& apply) {
      return archive::read_state(bucket_, last,
                                 [&](const auto& one) { return apply(one.entries, one.head.record_format); });
    };
    const std::string path = new_path();
    ASSERT_TRUE(restore_to(store_options(path), path, {fill}));
    EXPECT_EQ(content_of(*RocksdbStore::open(store_options(path), time_).value()).second, contents_.at(last.position))
        << "object " << last.number;
  }

  TempDir folder_;
  int paths_ = 0;
  TestTime time_;
  TestExecutor executor_;
  std::mt19937_64 random_{GetParam()};
  std::uint64_t ms_ = 0;
  std::map<std::uint64_t, std::size_t> contents_;
  std::shared_ptr<UnreliableFileSystem> files_;
  std::unique_ptr<RocksdbStore> store_;
  MemoryBucket bucket_;
  MemoryBucket outbox_files_;  // Each change of the real ones is synced, so a power loss leaves them, too.
  archive::Options options_;
  archive::Outbox outbox_{outbox_files_};
  const archive::Identity identity_{1, 1, 1};
  archive::Sender sender_{bucket_, outbox_, time_, identity_};
  std::optional<archive::Packer> packer_;
};

TEST_P(ArchivedStore, FailedSyncsAndWritesOfTheLogLeaveNoGap) {
  for (int round = 0; round < 14; ++round) {
    work();
    round % 2 == 0 ? files_->fail_syncs(".wal", 1) : files_->fail_appends(".wal", 1);
    // The log's own thread may meet the fault, as it begins a file. The next write then recovers, and none fails.
    while (write() && metric_value("armazem_store_recoveries_total") == round) {
    }
    if (random_() % 2 == 0) step();
    time_.pass(std::chrono::seconds(10));
    ASSERT_TRUE(executor_.run(store_->health(Deadline::none())).ok);
    ASSERT_EQ(metric_value("armazem_store_recoveries_total"), round + 1);
    note_content();
  }
  expect_restores();
  EXPECT_EQ(metric_value("armazem_archive_gaps_total"), 0);
}

TEST_P(ArchivedStore, APowerLossNeverGivesAWrongState) {
  for (int round = 0; round < 10; ++round) {
    work();
    files_->fail_syncs(".wal", 1);  // So the power may go between a write and its sync.
    write();
    step();
    const std::string path = new_path();
    files_->copy_as_after_power_loss(path, random_);
    open(path);
  }
  expect_restores();
}

TEST_P(ArchivedStore, MergedWritesAreArchivedOnlyAfterTheirSync) {
  work();
  const auto before = content_of(*store_);
  files_->hold_syncs();
  for (int i = 0; i < 200; ++i) {
    const std::string name = std::to_string(random_() % 10);
    Batch batch{{random_() % 3 == 0 ? remove(name, ++ms_) : put(name, std::to_string(i), ++ms_)}};
    batch.takes_ticket = true;
    EXPECT_TRUE(executor_.run(store_->write(std::move(batch), {}, Deadline::none())));
  }
  EXPECT_EQ(content_of(*store_), before);
  files_->release_syncs();
  ASSERT_TRUE(write());
  while (step() != archive::Packer::Next::after_interval) {
  }
  expect_restore(archive::choose_state(bucket_, {}).value());
}

TEST_P(ArchivedStore, EachMarkRestoresItsOwnMoment) {
  expect_restores();
  std::map<std::uint64_t, std::uint64_t> positions;
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 15; ++i) ASSERT_TRUE(write());
    positions[packer_->mark().value()] = content_of(*store_).first;
  }
  ASSERT_TRUE(write());
  expect_restores();
  ASSERT_EQ(positions.size(), 5U);
  for (const auto& [time_ms, position] : positions) {
    const archive::ObjectHead last = archive::choose_state(bucket_, {.time_ms = time_ms}).value();
    EXPECT_EQ(last.position, position);
    expect_restore(last);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ArchivedStore, testing::Range(1U, 4U));

}  // namespace
}  // namespace armazem::test
