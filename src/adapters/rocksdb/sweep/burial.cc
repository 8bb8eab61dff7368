// How RecordWriter turns the records that a removed range hides into tombstones (range_removals.h).
//
// It *buries* a hidden record when a write meets it, and otherwise in slices between batches. Burying does all that a
// delete does, and changes nothing that a read sees.
#include <memory>
#include <utility>

#include "adapters/rocksdb/write/record_writer.h"
#include "core/stamps.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

// Writes wait for a slice, which takes about ten milliseconds with these limits.
constexpr std::size_t buried_records_max = 4'096;
constexpr std::size_t buried_bytes_max = std::size_t{8} << 20;
constexpr std::uint64_t skipped_deletions_max = 50'000;
constexpr std::chrono::seconds pause_after_failed_burial{10};

}  // namespace

// The database is asked before each batch, so a batch that was refused or has failed leaves nothing behind here.
Result<void> RecordWriter::load_removals() {
  if (engine().hides_nothing_from != Engine::not_yet) return {};
  const Result<Lookup> found = find_removals(engine(), rocksdb::kReadAllTier, nullptr, removals_);
  if (!found) return fail(found.error());
  if (removals_.empty()) engine().hides_nothing_from = engine().db->GetLatestSequenceNumber();
  removed_ranges_.set(static_cast<std::int64_t>(removals_.size()));
  return {};
}

void RecordWriter::stage_removals() {
  engine().hides_nothing_from = Engine::not_yet;
  const Tick tick = Tick::from_ms(time_.wall_ms());
  Record record;
  record.value.content_type = "application/octet-stream";
  record.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
  record.history.push({record.version, Effect::created_or_replaced});
  stage_record(range_removals_key, record, removals_.encode());
}

void RecordWriter::bury(std::string_view key, const StoredRecord& hidden, const Record& tombstone) {
  const Record& record = hidden.record;
  const std::uint64_t now_ms = time_.wall_ms();
  stage_write(key, tombstone, {}, Before(key, hidden), now_ms);
  for (const Key& root : root_pages_of(record.value)) {
    stage_place(root.text(), place_of_dropped_page(now_ms));
    ++entries_added_;
  }
  if (record.expires_at_ms && tombstone.history.entries().back().effect == Effect::nothing_to_delete) {
    add_expiry(key, record.version, *record.expires_at_ms);
  } else {
    add_change(key, tombstone, {});
  }
}

// A failure loses nothing, because the records stay hidden. It must not stop the sweep or fail a batch.
bool RecordWriter::bury_some() {
  if (removals_.empty() || time_.now() < buries_again_at_) return false;
  const Result<void> done = bury_slice();
  if (!done && done.error().code != ErrorCode::storage_full) {
    log::warn("the space of flushed keys cannot be freed now", {{"error", done.error().message}});
    buries_again_at_ = time_.now() + pause_after_failed_burial;
  }
  return done && !removals_.empty();
}

Result<void> RecordWriter::bury_slice() {
  if (auto admitted = database_.admit_purge(); !admitted) return admitted;
  if (auto begun = begin(); !begun || removals_.empty()) return begun;
  Burying burying;
  for (bool has_ended = true; has_ended && !removals_.empty();) {
    std::optional<std::string> rest = bury_range(removals_.next(), burying);
    has_ended = !rest;
    removals_.end_turn(std::move(rest));
  }
  stage_removals();
  if (!database_.disk().has_room_for(2 * batch_.GetDataSize())) return fail(database_.disk().full_error());
  sweep_debt_.add_batch(std::exchange(entries_added_, 0));
  if (auto committed = commit(); !committed) return committed;
  if (uses_reserve_) reserve_.credit(burying.freed_bytes);
  if (!burying.status.ok()) return fail(to_error(burying.status, "reading flushed records"));
  return load_removals();
}

std::optional<std::string> RecordWriter::bury_range(const KeyRange& range, Burying& burying) {
  // An iterator does not see the staged batch, so it would bury a record twice where two ranges overlap.
  for (const KeyRange& done : burying.ranges) {
    if (done.first < range.end && range.first < done.end) return range.first;
  }
  burying.ranges.push_back(range);
  const rocksdb::Slice end(range.end);
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  read.iterate_upper_bound = &end;
  read.max_skippable_internal_keys = skipped_deletions_max;
  const std::unique_ptr<rocksdb::Iterator> at(engine().db->NewIterator(read, engine().records()));
  std::string rest = range.first;
  for (at->Seek(range.first); at->Valid(); at->Next()) {
    rest = at->key().ToStringView();
    if (burying.records++ >= buried_records_max || burying.read_bytes >= buried_bytes_max) return rest;
    burying.read_bytes += at->value().size();
    // A damaged record stays as it is, and must not hold up those behind it.
    const Result<StoredRecord> stored = decode_head(at->value().ToStringView());
    const std::optional<Record> tombstone = stored ? removals_.tombstone_for(rest, *stored) : std::nullopt;
    if (!tombstone) continue;
    bury(rest, *stored, *tombstone);
    burying.freed_bytes += rest.size() + stored->value.size();
  }
  if (at->status().ok()) return std::nullopt;
  // After too many deleted keys, the iterator names the last one that it has passed.
  std::string passed;
  burying.status =
      at->status().IsIncomplete() ? at->GetProperty("rocksdb.iterator.internal-key", &passed) : at->status();
  return burying.status.ok() ? passed : rest;
}

}  // namespace armazem::rocks
