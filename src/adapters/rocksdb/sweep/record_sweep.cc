#include "adapters/rocksdb/sweep/record_sweep.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/record_codec.h"
#include "core/clock_guard.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t sweep_bytes_max = std::size_t{16} << 20;  // Writes wait while a slice reads this much.
constexpr std::size_t swept_record_bytes_kept = std::size_t{64} << 10;
constexpr std::size_t evicted_entries_max = 2'048;  // Writes wait for this many lookups.
constexpr std::array swept_lanes = {Lane::expiry, Lane::release, Lane::retention};

struct IndexEntry {
  std::uint64_t place;
  std::string_view key;
};

Result<IndexEntry> parse_index_entry(std::string_view entry) {
  if (entry.size() <= sizeof(std::uint64_t)) return fail(ErrorCode::data_damaged, "a purge entry is too short");
  return IndexEntry{get_u64(entry), entry.substr(sizeof(std::uint64_t))};
}

// Leaves are deleted unread, and one may hold a large element. The indexes of the tables know their sizes, and a
// sample is enough.
std::uint64_t stored_bytes_of(const Engine& engine, const std::vector<Key>& leaves) {
  std::uint64_t sum = 0;
  constexpr std::size_t leaves_per_sample = 8;
  for (std::size_t i = 0; i < leaves.size(); i += leaves_per_sample) {
    const Key& leaf = leaves[i];
    const std::string end = leaf.text() + '\0';
    const rocksdb::Range range(leaf.text(), end);
    std::uint64_t bytes = 0;
    engine.db->GetApproximateSizes(engine.records(), &range, 1, &bytes).PermitUncheckedError();
    sum += bytes * std::min(leaves_per_sample, leaves.size() - i);
  }
  return std::max<std::uint64_t>(sum, leaves.size() * limits::page_bytes_default);
}

}  // namespace

// ---- the sweep

Task<Result<ExpireReport>> RecordSweep::expire(ExpireRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  ExpireReport total;
  for (std::size_t left = request.limit;;) {
    request.limit = stager_.sweep_debt.take_slice(left);
    left -= request.limit;
    const Result<ExpireReport> slice = sweep_slice(request);
    if (!slice) co_return slice;
    evicted_before_ms_ = std::max(evicted_before_ms_, committer_.drained().reclaimer().take_evicted_before_ms());
    const bool is_above_limit = eviction_.evict_some();
    const bool has_more_to_evict = expendables_.evict_some() || is_above_limit;
    const bool has_more_to_purge = purge_evicted(slice->trusted_ms);
    const bool has_more_to_bury = burial_.bury_some();
    total = {slice->clock_ms,
             slice->trusted_ms,
             total.announced + slice->announced,
             total.removed + slice->removed,
             slice->more || has_more_to_evict || has_more_to_purge || has_more_to_bury,
             std::max(total.lag_ms, slice->lag_ms)};
    if (!total.more || left == 0 || deadline.expired(time_.now())) co_return total;
    co_await yield_now();
  }
}

Result<ExpireReport> RecordSweep::sweep_slice(const ExpireRequest& request) {
  if (auto begun = stager_.begin_clean_up(); !begun) return fail(std::move(begun.error()));
  const Result<std::uint64_t> noted_ms = noted_time();
  if (!noted_ms) return fail(noted_ms.error());
  const std::uint64_t clock_ms = time_.wall_ms();
  const std::uint64_t trusted_ms = trusted_time(clock_ms, *noted_ms, request.trusted_limit_ms);

  Sweeping sweeping{{clock_ms, trusted_ms, request.has_queue}, request.limit, 0, {clock_ms, trusted_ms}};
  // All lanes advance before the first is swept, and `stage_place` may lower them again. An expiry adds pages to the
  // release lane that are due at once, but an iterator sees them only after the commit.
  const auto starts = stager_.sweep_from;
  for (const Lane lane : swept_lanes) {
    std::string& from = stager_.sweep_from[static_cast<std::size_t>(lane)];
    from = std::max(from, numbered_key(due_in(lane, sweeping.time).last + 1));
  }
  Result<void> done;
  const FixedMoment moment = committer_.fix(TablePart::index);
  for (const Lane lane : swept_lanes) {
    if (done) done = sweep_lane(moment, lane, starts[static_cast<std::size_t>(lane)], sweeping);
  }
  if (swept_record_.capacity() > swept_record_bytes_kept) free_buffer(swept_record_);
  const bool notes = note_is_due(trusted_ms, *noted_ms);
  if (notes) batch().operations.add({OperationKind::meta, clock_key, std::to_string(trusted_ms)});
  if (done) done = stager_.commit_clean_up(sweeping.freed_bytes);
  if (!done) {
    stager_.sweep_from = {};
    noted_ms_.reset();
    return fail(std::move(done.error()));
  }
  if (notes) noted_ms_ = trusted_ms;
  if (!sweeping.report.more) stager_.sweep_debt.settle();
  committer_.drained().reclaimer().tick();
  return sweeping.report;
}

Result<void> RecordSweep::sweep_lane(const FixedMoment& moment, Lane lane, const std::string& start,
                                     Sweeping& sweeping) {
  const PlaceRange due = due_in(lane, sweeping.time);
  std::string& from = stager_.sweep_from[static_cast<std::size_t>(lane)];
  const std::string first = std::max(start, numbered_key(due.first));
  const std::string end = numbered_key(due.last + 1);
  if (first >= end) return {};
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &end_slice;
  const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(purge_at, read);
  at->Seek(first);
  if (at->Valid()) {
    sweeping.report.lag_ms = std::max(sweeping.report.lag_ms, lag_of(get_u64(at->key().ToStringView()), sweeping.time));
  }
  for (; at->Valid(); at->Next(), --sweeping.records_left) {
    if (sweeping.records_left == 0 || sweeping.bytes_read >= sweep_bytes_max) {
      sweeping.report.more = true;
      from = std::min(from, at->key().ToString());
      return {};
    }
    if (auto swept = sweep_entry(at->key().ToStringView(), sweeping); !swept) return swept;
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "looking for expired records"));
  return {};
}

Result<void> RecordSweep::sweep_entry(std::string_view entry, Sweeping& sweeping) {
  const Result<IndexEntry> parsed = parse_index_entry(entry);
  if (!parsed) return fail(parsed.error());
  const auto [place, key] = *parsed;
  std::string& stored = swept_record_;
  const rocksdb::Status status = read_record(key, stored);
  if (!status.ok() && !status.IsNotFound() && !status.IsCorruption()) {
    return fail(to_error(status, "reading a record before its expiry"));
  }
  sweeping.bytes_read += stored.size();
  auto head = decode_head(stored);
  if (head && stager_.removals.hides(key, *head)) {  // It was deleted, so it does not expire.
    batch().remove_place(entry);
    return {};
  }
  const bool had_value = head && !head->record.tombstone;
  const Weight weight = head ? stager_.tally.weigh(key, *head) : Weight();
  // A damaged record is skipped, so that the later ones are still handled.
  const Swept swept = status.ok() && head ? sweep(key, head->record, place, sweeping.time) : Swept();
  if (swept.place == place) return {};
  batch().remove_place(entry);
  if (swept.place) stager_.stage_place(key, *swept.place);
  if (status.ok() && head && !swept.place && swept.action == Swept::Action::keep) return move_on(key, *head, place);
  if (swept.announced_at_ms) {
    batch().add_expiry(key, head->record.version, *swept.announced_at_ms);
    ++sweeping.report.announced;
  }
  if (swept.action == Swept::Action::keep) return {};
  stager_.note_end(key, weight);
  batch().garbage_bytes += head->value.size();
  if (had_value) sweeping.freed_bytes += key.size() + head->value.size();
  sweep_pages(swept, sweeping);
  if (swept.action == Swept::Action::release) {
    stager_.stage_record(key, head->record, {});
  } else {
    stager_.stage_removal(key);
    ++sweeping.report.removed;
  }
  return {};
}

void RecordSweep::sweep_pages(const Swept& swept, Sweeping& sweeping) {
  for (const Key& page : swept.dropped_pages)
    stager_.stage_place(page.text(), place_of_dropped_page(sweeping.time.trusted_ms));
  for (const Key& page : swept.removed_pages) stager_.stage_removal(page.text());
  const std::uint64_t page_bytes = stored_bytes_of(engine(), swept.removed_pages);
  batch().garbage_bytes += page_bytes;
  sweeping.freed_bytes += page_bytes;
  // The entry itself is counted by the caller.
  const std::size_t written = swept.dropped_pages.size() + swept.removed_pages.size();
  sweeping.records_left -= std::min(sweeping.records_left - 1, written);
  sweeping.report.more = sweeping.report.more || !swept.dropped_pages.empty();
}

// `stored` is empty unless the record was found.
rocksdb::Status RecordSweep::read_record(std::string_view key, std::string& stored) const {
  stored.clear();
  const auto take = [&stored](std::string_view held, bool /*is_checked*/) { stored = held; };
  committer_.drain();
  if (committer_.find_in_memory(key, take) != Committer::Known::nothing) {
    return stored.empty() ? rocksdb::Status::NotFound() : rocksdb::Status::OK();
  }
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  rocksdb::PinnableSlice found(&stored);
  OperationKind kind{};
  rocksdb::Status status = engine().find_spilled(read, key, found, kind);
  if (status.ok() && found.IsPinned()) stored = found.ToStringView();
  return status;
}

// The entry that was deleted at `place` may have been the only one of a value whose entry has a lead.
Result<void> RecordSweep::move_on(std::string_view key, const StoredRecord& stored, std::uint64_t place) {
  const Record& record = stored.record;
  if (stored.lead_ms == 0 || !record.expires_at_ms) return {};
  const std::uint64_t next = place_in(Lane::expiry, *record.expires_at_ms);
  if (place != next - stored.lead_ms) {
    // This is a leftover, unless a clock that was wrong has moved the value's entry. A second entry would repeat the
    // event of an expiry that was announced already.
    if ((place & lane_time_max) < *record.expires_at_ms - stored.lead_ms) return {};
    for (const Lane lane : {Lane::expiry, Lane::release}) {
      std::string empty;
      const std::string entry = numbered_key(place_in(lane, *record.expires_at_ms), key);
      const rocksdb::Status status = engine().find_in(purge_at, entry, empty);
      if (status.ok()) return {};
      if (!status.IsNotFound()) return fail(to_error(status, "looking for the entry of an expiry"));
    }
  }
  stager_.stage_place(key, next);
  return {};
}

// 0: none.
Result<std::uint64_t> RecordSweep::noted_time() {
  if (noted_ms_) return *noted_ms_;
  std::string text;
  const rocksdb::Status status = engine().find_in(meta_at, clock_key, text);
  if (!status.ok() && !status.IsNotFound()) return fail(to_error(status, "reading the trusted time"));
  return noted_ms_.emplace(parse_digits<std::uint64_t>(text).value_or(0));
}

// ---- the purge

Task<Result<PurgeReport>> RecordSweep::purge(PurgeRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  const std::uint64_t before_ms = request.before_at(time_.wall_ms());
  const Result<PurgeReport> report = purge_slice(before_ms, request.limit);
  if (report && !report->more) committer_.drained().reclaimer().purge_tombstones(before_ms, request.retention_ms);
  co_return report;
}

// The same lane has values that earlier programs wrote, which only the trusted time may destroy.
bool RecordSweep::purge_evicted(std::uint64_t trusted_ms) {
  if (evicted_before_ms_ == 0) return false;
  const Result<PurgeReport> report = purge_slice(std::min(evicted_before_ms_, trusted_ms), evicted_entries_max);
  if (report && !report->more && evicted_before_ms_ <= trusted_ms) evicted_before_ms_ = 0;
  return report && report->more;
}

Result<PurgeReport> RecordSweep::purge_slice(std::uint64_t before_ms, std::size_t limit) {
  if (auto begun = stager_.begin_clean_up(); !begun) return fail(std::move(begun.error()));
  const std::string end = numbered_key(place_in(Lane::retention, before_ms));
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &end_slice;

  PurgeReport report;
  std::size_t scanned = 0;
  const FixedMoment moment = committer_.fix(TablePart::index);
  const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(purge_at, read);
  for (at->Seek(purge_from_); at->Valid() && scanned < limit; at->Next(), ++scanned) {
    batch().remove_place(at->key().ToStringView());
    batch().garbage_bytes += at->key().size();
    const Result<IndexEntry> entry = parse_index_entry(at->key().ToStringView());
    if (!entry) return fail(entry.error());
    std::string stored;
    const rocksdb::Status status = read_record(entry->key, stored);
    if (status.IsNotFound()) continue;
    if (!status.ok()) return fail(to_error(status, "reading a record before purging it"));
    const auto head = decode_head(stored);
    if (!head) return fail(head.error());
    if (retention_start_ms(head->record) != entry->place) {  // It was written again.
      if (auto moved = move_on(entry->key, *head, entry->place); !moved) return fail(moved.error());
      continue;
    }
    stager_.note_end(entry->key, stager_.tally.weigh(entry->key, *head));
    stager_.stage_removal(entry->key);
    batch().garbage_bytes += head->value.size();
    ++report.removed;
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "looking for records to purge"));
  report.more = at->Valid();
  std::string next = report.more ? at->key().ToString() : std::string();

  if (auto committed = committer_.commit(); !committed) return fail(std::move(committed.error()));
  purge_from_ = std::move(next);
  return report;
}

}  // namespace armazem::rocks
