#include "adapters/rocksdb/sweep/burial.h"

#include <memory>
#include <utility>

#include "io/log.h"

namespace armazem::rocks {
namespace {

// Writes wait for a slice, which takes about ten milliseconds with these limits.
constexpr std::size_t buried_records_max = 4'096;
constexpr std::size_t buried_bytes_max = std::size_t{8} << 20;
constexpr std::uint64_t skipped_deletions_max = 50'000;
constexpr std::chrono::seconds pause_after_failed_burial{10};

}  // namespace

// A failure loses nothing, because the records stay hidden. It must not stop the sweep or fail a batch.
bool Burial::bury_some() {
  if (stager_.removals.empty() || time_.now() < buries_again_at_) return false;
  const Result<void> done = bury_slice();
  if (!done && done.error().code != ErrorCode::storage_full) {
    log::warn("the space of flushed keys cannot be freed now", {{"error", done.error().message}});
    buries_again_at_ = time_.now() + pause_after_failed_burial;
  }
  return done && !stager_.removals.empty();
}

Result<void> Burial::bury_slice() {
  if (auto begun = stager_.begin_clean_up(); !begun || stager_.removals.empty()) return begun;
  Burying burying;
  for (bool has_ended = true; has_ended && !stager_.removals.empty();) {
    std::optional<std::string> rest = bury_range(stager_.removals.next(), burying);
    has_ended = !rest;
    stager_.removals.end_turn(std::move(rest));
  }
  stager_.stage_removals();
  const DiskSpace& disk = committer_.space().disk();
  if (!disk.has_room_for(copies_on_disk * committer_.batch().operations.bytes())) return fail(disk.full_error());
  stager_.charge_sweep();
  if (auto committed = stager_.commit_clean_up(burying.freed_bytes); !committed) return committed;
  if (!burying.status.ok()) return fail(to_error(burying.status, "reading flushed records"));
  return stager_.load_removals();
}

std::optional<std::string> Burial::bury_range(const KeyRange& range, Burying& burying) {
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
  const FixedMoment moment = committer_.fix(TablePart::keys);
  const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(records_at, read);
  std::string rest = range.first;
  for (at->Seek(range.first); at->Valid(); at->Next()) {
    rest = at->key().ToStringView();
    if (burying.records++ >= buried_records_max || burying.read_bytes >= buried_bytes_max) return rest;
    burying.read_bytes += at->value().size();
    // A damaged record is skipped, so that the later ones are still handled.
    const Result<StoredRecord> stored = decode_head(at->value().ToStringView());
    const std::optional<Record> tombstone = stored ? stager_.removals.tombstone_for(rest, *stored) : std::nullopt;
    if (!tombstone) continue;
    stager_.bury(rest, *stored, *tombstone);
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
