// Before 7.10, RocksDB can record a deleted log in a new manifest, and then refuses to open with "Missing WAL" (its pull
// request 10892). It needs a sync of an old log that ends after the flush of that log. Ours are synced with each write.
#include <string>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/opened_into.h"
#include "contract/rocksdb_fixture.h"

namespace armazem::test {
namespace {

class RocksdbManifest : public RocksdbTest {};

TEST_F(RocksdbManifest, SyncedWritesBesideFlushesAndNewManifestsLeaveNoMissingLog) {
  const RocksdbOptions options = options_at(dir_.sub("data"));
  open(options).reset();
  rocksdb::FlushOptions in_background;
  in_background.wait = false;
  int written = 0;
  for (int round = 0; round < 40; ++round) {
    rocks::Engine engine(options);
    engine.settings.max_manifest_file_size = 1;  // Each change begins a new manifest.
    const rocksdb::Status status =
        rocksdb::DB::Open(engine.settings, options.path, engine.wanted, &engine.families, rocks::OpenedInto(engine.db));
    ASSERT_TRUE(status.ok()) << status.ToString();
    std::string last = "0";
    engine.db->Get({}, engine.records(), "key", &last).PermitUncheckedError();
    ASSERT_EQ(last, std::to_string(written));

    const auto write = [&] {
      rocksdb::WriteBatch batch;
      batch.Put(engine.records(), "key", std::to_string(++written));
      return engine.write(batch).ok();
    };
    ASSERT_TRUE(write() && engine.db->Flush(in_background, engine.families).ok());
    while (engine.property(rocks::records_at, rocksdb::DB::Properties::kNumImmutableMemTable) > 0) ASSERT_TRUE(write());
  }
}

}  // namespace
}  // namespace armazem::test
