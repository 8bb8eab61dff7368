#include "adapters/rocksdb/commit/staged_batch.h"

namespace armazem::rocks {

void StagedBatch::begin(const Engine& engine) {
  engine_ = &engine;
  has_removals_ = false;
  garbage_bytes = 0;
  operations.clear();
  events.clear();
}

void StagedBatch::note_removals() noexcept {
  engine_->hides_nothing_from = Engine::not_yet;
  has_removals_ = true;
}

// Locks get their fencing tokens from an edit through HTTP, and a power failure must not give one out again.
void StagedBatch::add_change(std::string_view key, const Record& record, std::string_view bytes, Cause cause) {
  const OpId op = record.version.op();
  operations.must_sync = operations.must_sync || (stamps::is_edit(op) && !stamps::is_anonymous(op));
  FeedEvent event = event_of_write(key, record.version, record.tombstone);
  event.is_eviction = cause == Cause::eviction;
  events.add(event);
  operations.add_change(key, record, bytes);
}

void StagedBatch::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  events.add({.kind = FeedEvent::Kind::expired, .name = key});
  operations.add_expiry(key, version, expired_at_ms);
}

}  // namespace armazem::rocks
