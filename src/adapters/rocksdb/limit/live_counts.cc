#include "adapters/rocksdb/limit/live_counts.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>

#include "core/sweep.h"

namespace armazem::rocks {
namespace {

// Writes wait for this many lookups.
constexpr std::size_t due_entries_max = 4'096;

// Each value that has expired has an entry that is due in one of two lanes. Returns nullopt if there are too many.
Result<std::optional<std::set<std::string>>> keys_that_are_due(Committer& committer, const Stager& stager,
                                                               std::uint64_t now_ms) {
  std::set<std::string> keys;
  std::size_t entries = 0;
  const FixedMoment moment = committer.fix(TablePart::index);
  for (const Lane lane : {Lane::expiry, Lane::release}) {
    const std::string end = numbered_key(place_in(lane, now_ms) + 1);
    const rocksdb::Slice end_slice(end);
    rocksdb::ReadOptions read;
    read.iterate_upper_bound = &end_slice;
    const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(purge_at, read);
    at->Seek(std::max(stager.sweep_from[static_cast<std::size_t>(lane)], numbered_key(place_in(lane, 0))));
    for (; at->Valid(); at->Next()) {
      if (++entries > due_entries_max) return std::nullopt;
      const std::string_view entry = at->key().ToStringView();
      const std::string_view key = entry.substr(std::min(entry.size(), sizeof(std::uint64_t)));
      if (!Key::is_internal(key)) keys.emplace(key);
    }
    if (!at->status().ok()) return fail(to_error(at->status(), "looking for expired records"));
  }
  return keys;
}

Result<void> leave_out_expired(Committer& committer, const Stager& stager, std::uint64_t now_ms, KeyCounts& counts) {
  const auto due = keys_that_are_due(committer, stager, now_ms);
  if (!due) return fail(due.error());
  if (!*due) return {};
  for (const std::string& key : **due) {
    const rocksdb::Status status = committer.find(key, [&](std::string_view bytes, bool /*is_checked*/) {
      const Result<StoredRecord> stored = decode_head(bytes);
      if (stored && !stored->record.live_at(now_ms)) KeyTally::leave_out(counts, key, stager.tally.weigh(key, *stored));
    });
    if (!status.ok() && !status.IsNotFound()) return fail(to_error(status, "reading an expired record"));
  }
  counts.state = KeyCounts::State::exact;
  return {};
}

}  // namespace

// A store that refuses writes can still count.
Result<KeyCounts> count_live_keys(Committer& committer, Stager& stager, const TimeSource& time) {
  committer.drain();
  std::ignore = committer.admit();
  if (committer.drained().engine() == nullptr) {
    return fail(ErrorCode::unavailable, "the database could not be opened again");
  }
  stager.tally.settle();
  Result<void> done = stager.load_removals();
  if (done) done = stager.tally.count_slice();
  KeyCounts counts = stager.tally.counts();
  if (done && stager.tally.is_complete() && !stager.removals.has_prefixes()) {
    if (stager.tally.total().expiring > 0) {
      done = leave_out_expired(committer, stager, time.wall_ms(), counts);
    } else {
      counts.state = KeyCounts::State::exact;
    }
  }
  if (!done) return fail(std::move(done.error()));
  return counts;
}

}  // namespace armazem::rocks
