#include "adapters/rocksdb/write/stager.h"

#include <algorithm>
#include <utility>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/log/edits.h"
#include "core/page.h"
#include "core/stamps.h"
#include "core/sweep.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

// A deleted record and its marker take about this much besides key and value.
constexpr std::size_t deletion_bytes = 64;
constexpr std::size_t edited_bytes_min = 256;
constexpr std::size_t edit_bytes_kept = std::size_t{64} << 10;

std::optional<std::uint64_t> indexed_place_of(std::string_view key, const Record& record) noexcept {
  return is_anonymous_delete(key, record) ? std::nullopt : place_of(key, record);
}

}  // namespace

Before::Before(std::string_view key, const StoredRecord& stored) noexcept
    : place(indexed_place_of(key, stored.record)), lead_ms(stored.lead_ms), value_bytes(stored.value.size()) {}

Stager::Stager(Committer& committer, const TimeSource& time, const RocksdbOptions& options)
    : stored_keys(committer, options.key_filter_bytes != 0 ? options.key_filter_bytes : options.block_cache_bytes / 8),
      tally(committer, removals),
      reserve(options.reserve_bytes),
      committer_(committer),
      time_(time),
      logs_edits_(!options.keeps_logs) {}

// The database is asked before each batch, so a batch that was refused or has failed leaves nothing behind here.
Result<void> Stager::load_removals() {
  Result<void> loaded = committer_.load_removals(removals);
  removed_ranges_.set(static_cast<std::int64_t>(removals.size()));
  return loaded;
}

Result<void> Stager::begin() {
  tally.settle();
  committer_.begin();
  stored_keys.look_after();
  return load_removals();
}

Result<void> Stager::begin_clean_up() {
  if (auto admitted = committer_.admit(); !admitted) return admitted;
  const DiskSpace& disk = committer_.space().disk();
  if (!disk.has_room_for(0)) return fail(disk.full_error());
  return begin();
}

Result<void> Stager::commit_clean_up(std::uint64_t freed_bytes) {
  Result<void> committed = committer_.commit();
  if (committed && uses_reserve) reserve.charge(-static_cast<std::int64_t>(freed_bytes));
  return committed;
}

// The sweep then moves the entry to the lane `release`, and never defers its batch.
bool Stager::is_expiry_announced(std::string_view key, const Record& record) const {
  return record.expires_at_ms && *record.expires_at_ms <= time_.wall_ms() &&
         committer_.has_index_entry(numbered_key(place_in(Lane::release, *record.expires_at_ms), key));
}

// A session that is renewed a thousand times changes the index once, because the sweep moves an early entry.
void Stager::stage_write(std::string_view key, const Record& record, std::string_view bytes, const Before& before,
                         std::uint64_t now_ms, EditedParts edited) {
  batch().garbage_bytes += before.value_bytes - std::min(before.value_bytes, bytes.size());
  if (tally.covers(key)) tally.replace(key, before.weight, weight_of(key, record, bytes));
  // No import or repeated request can name an internal key, so it needs no tombstone.
  if (record.tombstone && Key::is_internal(key)) return stage_internal_deletion(key, before);
  const std::optional<std::uint64_t> place = indexed_place_of(key, record);
  // An entry that is due may have been moved to the old expiry, or to another lane.
  const std::uint64_t entry = before.place.value_or(0) - before.lead_ms;
  const bool entry_waits = lane_of(entry) == Lane::expiry && entry > place_in(Lane::expiry, now_ms);
  if (entry_waits && place && lane_of(*place) == Lane::expiry && *place >= entry) {
    return stage_record(key, record, bytes, *place - entry, edited);
  }
  stage_record(key, record, bytes, 0, edited);
  if (place == before.place && before.lead_ms == 0) return;
  if (before.place) batch().remove_place(numbered_key(entry_waits ? entry : *before.place, key));
  if (!place) return;
  stage_place(key, *place);
  ++entries_added_;
}

void Stager::stage_slot(const Slot& slot, const Before& before, std::uint64_t now_ms) {
  const EditedParts edited = slot.is_value_replaced ? nullptr : &slot.overwritten;
  stage_write(slot.key->text(), *slot.record, slot.bytes(), before, now_ms, edited);
}

void Stager::stage_internal_deletion(std::string_view key, const Before& before) {
  stage_removal(key);
  if (before.place) batch().remove_place(numbered_key(*before.place, key));
}

// All leaves of a batch have the same record but for their bytes, and so have all inner pages.
void Stager::stage_pages(Workspace& workspace, std::uint64_t now_ms) {
  std::string leaf_head;
  std::string inner_head;
  workspace.for_each_page([&](const PageSlot& page) {
    if (!page.changed && page.fate == PageSlot::Fate::stays) return;
    const PageName::KeyBytes key_bytes = page.name.key_bytes();
    const std::string_view key(key_bytes.data(), key_bytes.size());
    if (page.fate == PageSlot::Fate::removed) {
      if (page.is_new) return;
      batch().garbage_bytes +=
          std::max(page.bytes.size(), limits::page_bytes_default);  // Earlier batches may have emptied it.
      return stage_removal(key);
    }
    if (page.changed) {
      std::string& head = PageView(page.bytes).is_leaf() ? leaf_head : inner_head;
      if (head.empty()) head = encode_head(record_of_page(page, now_ms));
      page.is_new ? batch().operations.add({OperationKind::record, key, head, page.bytes})
                  : stage_large(key, head, page.bytes, true);
    }
    if (page.fate == PageSlot::Fate::stays) return;
    stage_place(key, place_of_dropped_page(now_ms));
    ++entries_added_;
  });
}

void Stager::stage_record(std::string_view key, const Record& record, std::string_view bytes, std::uint64_t lead_ms,
                          EditedParts edited) {
  stored_keys.note(key, record);
  head_.clear();
  append_head(head_, record, lead_ms, record.tombstone ? 0 : removals.number_for(key));
  if (record.tombstone && !Key::is_internal(key)) {
    batch().operations.add({OperationKind::tombstone, key, head_});
    batch().garbage_bytes += key.size() + deletion_bytes;
  } else if (logged_whole(bytes)) {
    batch().operations.add_record(key, head_, bytes);
  } else {
    stage_large(key, head_, bytes, false, edited);
  }
}

// It never reads the disk for a base. A page that has changed was checked before.
void Stager::stage_large(std::string_view key, std::string_view head, std::string_view bytes, bool is_page,
                         EditedParts edited) {
  LogBatch& operations = batch().operations;
  bool has_edit = false;
  const auto compare = [&](std::string_view stored, bool /*is_checked*/) {
    const Result<StoredRecord> base = decode_head(stored);
    if (!base) return;
    const RecordParts parts{stored.substr(0, stored.size() - base->value.size()), base->value};
    has_edit = edited != nullptr ? make_edit_of_parts(parts, {head, bytes}, *edited, edit_)
                                 : make_edit(parts, {head, bytes}, is_page, edit_);
  };
  if (logs_edits_ && bytes.size() >= edited_bytes_min && !operations.has_touched(key))
    committer_.find_in_memory(key, compare);
  if (has_edit && edited != nullptr && bytes.size() > small_value_bytes_max) {
    operations.add_borrowed_record(key, head, bytes, edit_);
  } else if (has_edit) {
    operations.add_edited_record(key, head, bytes, edit_);
  } else {
    operations.add({OperationKind::record, key, head, bytes});
  }
  if (edit_.capacity() > edit_bytes_kept) free_buffer(edit_);
}

// Earlier formats have their tombstones in `records`. A record may hide an old tombstone, which WATCH must not see again.
void Stager::stage_removal(std::string_view key) {
  batch().operations.add({OperationKind::removal, key});
  batch().garbage_bytes += key.size() + deletion_bytes;
}

void Stager::stage_place(std::string_view key, std::uint64_t place) {
  std::string entry = numbered_key(place, key);
  batch().operations.add({OperationKind::place, entry});
  std::string& from = sweep_from[static_cast<std::size_t>(lane_of(place))];
  // The first lane is only swept for what earlier programs left in it.
  if (lane_of(place) != Lane::retention && entry < from) from = std::move(entry);
}

void Stager::stage_removals() {
  batch().note_removals();
  const Tick tick = Tick::from_ms(time_.wall_ms());
  Record record;
  record.value.content_type = "application/octet-stream";
  record.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
  record.history.push({record.version, Effect::created_or_replaced});
  stage_record(range_removals_key, record, removals.encode());
}

// One batch can meet a stored value twice: when it opens a key again, or when a wrong clock has left two entries of the index.
void Stager::note_end(std::string_view key, const Weight& weight) {
  if (weight.bytes > 0 && !batch().operations.has_touched(key)) tally.replace(key, weight, {});
}

void Stager::bury(std::string_view key, const StoredRecord& stored, const Record& tombstone, Cause cause) {
  const Record& record = stored.record;
  const std::uint64_t now_ms = time_.wall_ms();
  note_end(key, tally.weigh(key, stored));
  stage_write(key, tombstone, {}, Before(key, stored), now_ms);
  for (const Key& root : root_pages_of(record.value)) {
    stage_place(root.text(), place_of_dropped_page(now_ms));
    ++entries_added_;
  }
  if (record.expires_at_ms && tombstone.history.entries().back().effect == Effect::nothing_to_delete) {
    if (!is_expiry_announced(key, record)) batch().add_expiry(key, record.version, *record.expires_at_ms);
  } else {
    batch().add_change(key, tombstone, {}, cause);
  }
}

}  // namespace armazem::rocks
