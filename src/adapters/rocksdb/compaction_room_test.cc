#include "adapters/rocksdb/compaction_room.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <string>
#include <vector>

#include "adapters/rocksdb/opened_into.h"
#include "support/temp_dir.h"

namespace armazem::rocks {
namespace {

class CompactionRoom : public testing::Test {
 protected:
  static constexpr int keys = 200;

  void SetUp() override {
    rocksdb::Options options;
    options.env = env_.get();
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    options.compression = rocksdb::kNoCompression;
    options.listeners.push_back(watch_);
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, folder_.path(), OpenedInto(opened)).ok());
    db_.reset(opened);
    for (const char letter : {'a', 'b'}) {
      for (int key = 0; key < keys; ++key)
        ASSERT_TRUE(db_->Put({}, std::to_string(key), std::string(1'000, letter)).ok());
      ASSERT_TRUE(db_->Flush({}).ok());
    }
  }

  // It writes several tables.
  rocksdb::Status compact() {
    std::vector<rocksdb::LiveFileMetaData> tables;
    db_->GetLiveFilesMetaData(&tables);
    std::vector<std::string> names;
    names.reserve(tables.size());
    for (const rocksdb::LiveFileMetaData& table : tables) names.push_back(table.name);
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kNoCompression;
    options.output_file_size_limit = 20'000;
    return db_->CompactFiles(options, names, 1);
  }

  std::string value_of(int key) {
    std::string value;
    EXPECT_TRUE(db_->Get({}, std::to_string(key), &value).ok());
    return value;
  }

  std::atomic<int> appends_left_{0};
  test::TempDir folder_;
  std::shared_ptr<CompactionWatch> watch_ = std::make_shared<CompactionWatch>();
  std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(with_yielding_compactions(
      rocksdb::FileSystem::Default(), [this] { return appends_left_-- > 0 ? 0 : std::uint64_t{1} << 62; }));
  std::unique_ptr<rocksdb::DB> db_;
};

TEST_F(CompactionRoom, OneThatDoesNotFitStopsNeitherWritesNorTheNextOne) {
  appends_left_ = 3;
  EXPECT_TRUE(compact().IsIOError());
  for (int key = 0; key < keys; ++key) ASSERT_EQ(value_of(key), std::string(1'000, 'b'));
  ASSERT_TRUE(db_->Put({}, "0", "new").ok());
  ASSERT_TRUE(db_->Flush({}).ok());

  appends_left_ = 1'000;
  EXPECT_TRUE(compact().ok());
  EXPECT_EQ(value_of(0), "new");
  for (int key = 1; key < keys; ++key) ASSERT_EQ(value_of(key), std::string(1'000, 'b'));
}

TEST_F(CompactionRoom, TheSameInputIsNotWrittenAgainAtOnce) {
  EXPECT_TRUE(db_->CompactRange({}, nullptr, nullptr).IsIOError());
  appends_left_ = 1'000;
  EXPECT_TRUE(db_->CompactRange({}, nullptr, nullptr).IsIOError());
  EXPECT_EQ(appends_left_, 1'000);
  ASSERT_TRUE(db_->Delete({}, "0").ok());
  EXPECT_TRUE(db_->CompactRange({}, nullptr, nullptr).ok());
}

TEST_F(CompactionRoom, DeletedDataNeedsNone) {
  EXPECT_TRUE(compact().IsIOError());
  for (int key = 0; key < keys; ++key) ASSERT_TRUE(db_->Delete({}, std::to_string(key)).ok());
  ASSERT_TRUE(db_->Flush({}).ok());
  EXPECT_TRUE(compact().ok());
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  EXPECT_TRUE(tables.empty());
}

}  // namespace
}  // namespace armazem::rocks
