#include "adapters/rocksdb/sorted_database.h"

#include <rocksdb/sst_file_writer.h>

#include "adapters/rocksdb/new_directory.h"
#include "adapters/rocksdb/record_codec.h"
#include "core/sweep.h"
#include "io/sorter.h"

namespace armazem {
namespace {

using namespace rocks;

Result<void> table_result(const rocksdb::Status& status) {
  return status.ok() ? Result<void>() : fail(to_error(status, "writing the store"));
}

// Takes the entries of one empty column family, in order.
class SortedTables {
 public:
  SortedTables(const Engine& engine, FamilyIndex family)
      : db_(*engine.db),
        family_(engine.families[family]),
        options_(engine.settings, engine.wanted[family].options),
        writer_(rocksdb::EnvOptions(options_), options_, family_, false) {}

  Result<void> add(std::string_view key, std::string_view value) {
    if (key == last_key_) return fail(ErrorCode::data_damaged, "a key comes twice");
    last_key_ = key;
    if (paths_.empty() || writer_.FileSize() >= options_.target_file_size_base) {
      if (auto begun = table_result(begin_table()); !begun) return begun;
    }
    return table_result(writer_.Put(key, value));
  }

  Result<void> finish() {
    if (paths_.empty()) return {};
    rocksdb::IngestExternalFileOptions moved;
    moved.move_files = true;
    const rocksdb::Status status = writer_.Finish();
    return table_result(status.ok() ? db_.IngestExternalFile(family_, paths_, moved) : status);
  }

 private:
  rocksdb::Status begin_table() {
    const rocksdb::Status status = paths_.empty() ? rocksdb::Status::OK() : writer_.Finish();
    paths_.push_back(db_.GetName() + "/" + family_->GetName() + "-" + std::to_string(paths_.size()));
    return status.ok() ? writer_.Open(paths_.back()) : status;
  }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* family_;
  rocksdb::Options options_;
  rocksdb::SstFileWriter writer_;
  std::vector<std::string> paths_;
  std::string last_key_;
};

Result<void> write_sorted_family(const Engine& engine, FamilyIndex family, io::Sorter& entries) {
  SortedTables tables(engine, family);
  const Result<void> added = entries.drain(std::bind_front(&SortedTables::add, &tables));
  return added ? tables.finish() : added;
}

}  // namespace

Result<void> write_sorted_database(const RocksdbOptions& options, const std::string& folder, const GiveRecords& give) {
  stop_counting();
  const auto engine = create_database(options, folder);
  if (!engine) return fail(engine.error());
  io::Sorter records(folder);
  io::Sorter places(folder);
  std::string stored;
  Result<void> done = give([&](std::string_view key, const Record& record) {
    stored.clear();
    append_head(stored, record, 0);
    const Result<void> added = records.add(key, stored.append(record.value.bytes));
    const std::optional<std::uint64_t> place = place_of(key, record);
    return added && place ? places.add(numbered_key(*place, key), {}) : added;
  });
  if (done) done = write_sorted_family(**engine, purge_at, places);
  if (done) done = write_sorted_family(**engine, records_at, records);
  return done ? table_result(finish_backup(**engine)) : done;
}

}  // namespace armazem
