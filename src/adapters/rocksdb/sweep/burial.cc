#include "adapters/rocksdb/sweep/burial.h"

#include <utility>

#include "adapters/rocksdb/sweep/slice.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

// Writes wait for a slice, which takes about ten milliseconds with these limits.
constexpr std::size_t buried_records_max = 4'096;
constexpr std::size_t buried_bytes_max = std::size_t{8} << 20;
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
  if (!burying.walked) return fail(std::move(burying.walked.error()));
  return stager_.load_removals();
}

std::optional<std::string> Burial::bury_range(const KeyRange& range, Burying& burying) {
  // An iterator does not see the staged batch, so it would bury a record twice where two ranges overlap.
  for (const KeyRange& done : burying.ranges) {
    if (done.first < range.end && range.first < done.end) return range.first;
  }
  burying.ranges.push_back(range);
  const auto bury = [&](std::string_view key, const StoredRecord& stored) {
    if (const std::optional<Record> tombstone = stager_.removals.tombstone_for(key, stored)) {
      stager_.bury(key, stored, *tombstone);
      burying.freed_bytes += key.size() + stored.value.size();
    }
    burying.read_bytes += stored.value.size();
    return ++burying.records < buried_records_max && burying.read_bytes < buried_bytes_max;
  };
  burying.walked = walk_slice(committer_, range, bury);
  return burying.walked.value_or(range.first);
}

}  // namespace armazem::rocks
