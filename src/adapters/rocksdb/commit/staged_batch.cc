#include "adapters/rocksdb/commit/staged_batch.h"

#include <array>

namespace armazem::rocks {

void StagedBatch::begin(const Engine& engine, std::uint64_t newest_change) {
  engine_ = &engine;
  newest_change_ = newest_change;
  has_removals_ = false;
  garbage_bytes = 0;
  operations.Clear();
  events.clear();
  chunk_.clear();
}

void StagedBatch::put(FamilyIndex family, std::string_view key, std::string_view head, std::string_view bytes) {
  const rocksdb::Slice key_part(key);
  const std::array<rocksdb::Slice, 2> parts = {head, bytes};
  operations.Put(engine_->families[family], rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(parts.data(), 2));
}

void StagedBatch::note_removals() noexcept {
  engine_->hides_nothing_from = Engine::not_yet;
  has_removals_ = true;
}

void StagedBatch::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  events.add(event_of_write(key, record.version, record.tombstone));
  chunk_.add(key, record, bytes);
  if (chunk_.full()) stage_chunk();
}

void StagedBatch::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  events.add({.kind = FeedEvent::Kind::expired, .name = key});
  chunk_.add_expiry(key, version, expired_at_ms);
  if (chunk_.full()) stage_chunk();
}

}  // namespace armazem::rocks
