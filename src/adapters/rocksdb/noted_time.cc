// A first trusted time (core/clock_guard.h) for a database that has records and never noted one, such as a backup of
// 0.2.0. Without it, a clock that is ahead at the first start would destroy values. Declared in engine.h.
#include <algorithm>
#include <memory>
#include <string>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

// Bounds the delay of the start. A time that is too early only delays the release of space.
constexpr std::size_t sampled_bytes_max = std::size_t{16} << 20;

// 0: there is no record. Damage is left to the reads that meet it.
std::uint64_t newest_version_ms(const Engine& engine) {
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.records()));
  std::uint64_t newest_ms = 0;
  std::size_t bytes = 0;
  for (at->SeekToFirst(); at->Valid() && bytes < sampled_bytes_max; at->Next()) {
    bytes += at->key().size() + at->value().size();
    if (const auto head = decode_head(at->value().ToStringView())) {
      newest_ms = std::max(newest_ms, head->record.version.ms());
    }
  }
  return newest_ms;
}

}  // namespace

rocksdb::Status stage_first_noted_time(const Engine& engine, rocksdb::WriteBatch& batch) {
  std::string text;
  rocksdb::Status noted = engine.db->Get(rocksdb::ReadOptions(), engine.meta(), clock_key, &text);
  if (!noted.IsNotFound()) return noted;
  const std::uint64_t newest_ms = newest_version_ms(engine);
  return newest_ms == 0 ? rocksdb::Status::OK() : batch.Put(engine.meta(), clock_key, std::to_string(newest_ms));
}

}  // namespace armazem::rocks
