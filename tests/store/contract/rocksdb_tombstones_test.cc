// Tombstones have a family of their own, and compactions remove them (docs/design/versions.md).
#include <memory>
#include <string>

#include "adapters/rocksdb/engine.h"
#include "contract/rocksdb_fixture.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

class RocksdbTombstones : public RocksdbTest {
 protected:
  void delete_anonymously(const std::string& name, std::uint64_t ms) {
    const Script deletion = script({name}, [](TransactionView& view) {
      view.remove(0);
      view.commit();
      return "";
    });
    deletion->not_before = Tick::from_ms(epoch_ms + ms);
    ASSERT_TRUE(executor_.run(store_->write({{}, {deletion}}, {}, soon())).has_value());
  }
  // It restarts the store.
  int entries_in(rocks::FamilyIndex family) {
    store_.reset();
    const auto engine = rocks::Engine::open(options_, rocks::OpenMode::read_only, nullptr).value();
    const std::unique_ptr<rocksdb::Iterator> at(engine->db->NewIterator({}, engine->families[family]));
    int count = 0;
    for (at->SeekToFirst(); at->Valid(); at->Next()) ++count;
    store_ = open(options_);
    return count;
  }

  const RocksdbOptions options_ = options_at(dir_.sub("data"));
  std::unique_ptr<RocksdbStore> store_ = open(options_);
};

TEST_F(RocksdbTombstones, AnAnonymousDeleteLeavesOnlyItsTombstoneWhichStopsAnOlderWrite) {
  delete_anonymously("job", 100);
  EXPECT_EQ(entries_in(rocks::records_at), 0);
  EXPECT_EQ(entries_in(rocks::purge_at), 0);
  EXPECT_EQ(apply(*store_, {put("job", "old", 50)}).value().front().verdict, Verdict::superseded);
  ASSERT_TRUE(back_up(options_, dir_.sub("backup")).has_value());
  EXPECT_TRUE(get(*open(dir_.sub("backup")), "job").value().has_value());
}

TEST_F(RocksdbTombstones, AnIdleStoreRemovesOnlyThoseBeforeTheHorizon) {
  delete_anonymously("old", 100);
  delete_anonymously("written again", 100);
  delete_anonymously("new", 200);
  ASSERT_EQ(entries_in(rocks::tombstones_at), 3);
  ASSERT_TRUE(apply(*store_, {put("written again", "v", 150)}).has_value());
  ASSERT_EQ(entries_in(rocks::tombstones_at), 3);
  ASSERT_TRUE(executor_.run(store_->purge({epoch_ms + 200}, soon())).has_value());
  EXPECT_TRUE(eventually([] { return metric_value("armazem_store_keys") <= 2; }));
  EXPECT_EQ(entries_in(rocks::tombstones_at), 1);
  EXPECT_TRUE(get(*store_, "new").value().has_value());
  EXPECT_EQ(bytes(*store_, "written again"), "v");
}

// Each flush of a draining queue is mostly deletes, and spans the whole backlog.
TEST_F(RocksdbTombstones, ATableOfDeletedRecordsStartsNoCompactionButOneOfTheIndexDoes) {
  store_.reset();
  const auto engine = rocks::Engine::open(options_, rocks::OpenMode::again, nullptr).value();
  const auto starts_compaction = [&](rocks::FamilyIndex family) {
    rocksdb::ColumnFamilyHandle* const handle = engine->families[family];
    rocksdb::WriteBatch batch;
    for (int job = 0; job < 2'000; ++job) batch.Delete(handle, "job:" + std::to_string(job));
    EXPECT_TRUE(engine->db->SetOptions(handle, {{"disable_auto_compactions", "true"}}).ok());
    EXPECT_TRUE(engine->write_unlogged(batch).ok() && engine->db->Flush({}, handle).ok());
    return engine->property(family, rocksdb::DB::Properties::kCompactionPending) != 0;
  };
  EXPECT_FALSE(starts_compaction(rocks::records_at));
  EXPECT_TRUE(starts_compaction(rocks::purge_at));
}

}  // namespace
}  // namespace armazem::test
