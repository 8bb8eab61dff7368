#include "adapters/rocksdb/record_writer.h"

#include <algorithm>
#include <utility>

#include "adapters/rocksdb/record_codec.h"
#include "core/clock_guard.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t batch_bytes_kept = std::size_t{8} << 20;
// RocksDB reads whole records, and their sizes are not known before. So the keys of a batch are loaded in pieces that
// have at most this many bytes if all values are of the largest size.
constexpr std::size_t loaded_bytes_max = std::size_t{32} << 20;
constexpr std::size_t loaded_keys_max = 32;  // RocksDB looks up no more than this at a time.
constexpr std::size_t sweep_bytes_max = std::size_t{16} << 20;  // of the records of one step: writes wait for it

struct IndexEntry {
  std::uint64_t place;
  std::string_view key;
};

Result<IndexEntry> parse_index_entry(std::string_view entry) {
  if (entry.size() <= sizeof(std::uint64_t)) return fail(ErrorCode::data_damaged, "a purge entry is too short");
  return IndexEntry{get_u64(entry), entry.substr(sizeof(std::uint64_t))};
}

}  // namespace

RecordWriter::RecordWriter(Database& database, BatchClock& batch_clock, const TimeSource& time,
                           std::size_t value_bytes_max)
    : database_(database),
      batch_clock_(batch_clock),
      time_(time),
      keys_loaded_at_once_(std::clamp<std::size_t>(loaded_bytes_max / value_bytes_max, 1, loaded_keys_max)) {}

// ---- batches

Task<Result<BatchResult>> RecordWriter::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  if (auto checked = check_batch(batch.mutations); !checked) co_return fail(std::move(checked.error()));
  if (auto admitted = database_.admit_write(); !admitted) co_return fail(std::move(admitted.error()));
  if (auto begun = begin(); !begun) co_return fail(std::move(begun.error()));
  const std::vector<std::uint32_t> order = step_order(batch);
  WriteStep step(batch, order);
  if (auto loaded = load(step, batch.bytes_max); !loaded) co_return fail(std::move(loaded.error()));

  BatchResult result(batch);
  const BatchClock::InProgress in_progress = batch_clock_.begin();
  step.decide(guard.at(batch_clock_.batch_ms()), *this, result);
  for (std::size_t i = 0; i < step.slots().size(); ++i) {
    const Slot& slot = step.slots()[i];
    if (!slot.changed) continue;
    const std::string& key = slot.key->text();
    stage_record(key, *slot.record, slot.bytes());
    if (slot.record->tombstone) database_.note_garbage(before_[i].value_bytes);
    const std::optional<std::uint64_t> place = place_of(key, *slot.record);
    if (place == before_[i].place) continue;
    if (const auto& old = before_[i].place) batch_.Delete(engine().purge_entries(), numbered_key(*old, key));
    if (place) stage_place(key, *place);
  }
  if (auto committed = commit(); !committed) co_return fail(std::move(committed.error()));
  step.return_records(result);
  outcomes_.add(result);
  co_return result;
}

Result<void> RecordWriter::load(WriteStep& step, std::size_t bytes_max) {
  before_.assign(step.slots().size(), {});
  std::size_t room = bytes_max + 1;  // 0: a value did not fit
  for (auto rest = step.loads(); !rest.empty() && room > 0;) {
    const auto some = rest.first(std::min(rest.size(), keys_loaded_at_once_));
    if (auto loaded = load(step, some, room, false); !loaded) return loaded;
    rest = rest.subspan(some.size());
  }
  std::vector<WriteStep::Load> others;
  others.reserve(step.slots().size());
  for (Slot& slot : step.slots()) {
    if (slot.of_mutation && slot.state == Slot::State::not_loaded) others.push_back({&slot, false});
  }
  for (std::span<const WriteStep::Load> rest = others; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), keys_loaded_at_once_));
    if (auto loaded = load(step, some, room, true); !loaded) return loaded;
    rest = rest.subspan(some.size());
  }
  return {};
}

Result<void> RecordWriter::load(WriteStep& step, std::span<const WriteStep::Load> loads, std::size_t& room,
                                bool sorted) {
  std::vector<WriteStep::Load> cold;
  std::vector<rocksdb::Slice> keys;
  for (const WriteStep::Load& one : loads) {
    const std::string& key = one.slot->key->text();
    // Values take their room in order. And a slot may be loaded twice, the second time with its value.
    const bool may_be_hot = cold.empty() || !one.with_value;
    const auto take_hot = [&](std::string_view stored) { take(step, one, stored, room); };
    if (may_be_hot && !engine().hot->find(key, take_hot)) continue;
    cold.push_back(one);
    keys.emplace_back(key);
  }
  if (cold.empty()) return {};
  std::vector<rocksdb::PinnableSlice> stored(cold.size());
  std::vector<rocksdb::Status> statuses(cold.size());
  engine().db->MultiGet(rocksdb::ReadOptions(), engine().records(), keys.size(), keys.data(), stored.data(),
                        statuses.data(), sorted);
  for (std::size_t i = 0; i < cold.size(); ++i) {
    if (statuses[i].ok()) {
      take(step, cold[i], stored[i].ToStringView(), room);
    } else if (statuses[i].IsNotFound()) {
      cold[i].slot->state = Slot::State::loaded;
    } else {
      Error error = to_error(statuses[i], "reading a record before writing it");
      if (error.code != ErrorCode::data_damaged) return fail(std::move(error));
      cold[i].slot->state = Slot::State::damaged;
    }
  }
  return {};
}

void RecordWriter::take(WriteStep& step, WriteStep::Load load, std::string_view stored, std::size_t& room) {
  Slot& slot = *load.slot;
  auto head = decode_head(stored);
  slot.state = head ? Slot::State::loaded : Slot::State::damaged;
  if (!head) return;
  const auto index = static_cast<std::size_t>(&slot - step.slots().data());
  before_[index] = {place_of(slot.key->text(), head->record), head->value.size()};
  slot.record = std::move(head->record);
  if (!slot.wants_value) slot.unwanted_bytes = head->value.size();
  if (!load.with_value) return;
  room -= std::min(room, head->value.size());
  slot.has_value = room > 0;
  if (slot.has_value) slot.record->value.bytes = head->value;
}

// ---- the sweep

Task<Result<ExpireReport>> RecordWriter::expire(ExpireRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  if (auto admitted = database_.admit_purge(); !admitted) co_return fail(std::move(admitted.error()));
  if (auto begun = begin(); !begun) co_return fail(std::move(begun.error()));
  const Result<std::uint64_t> noted_ms = noted_time();
  if (!noted_ms) co_return fail(noted_ms.error());
  const std::uint64_t clock_ms = time_.wall_ms();
  const std::uint64_t trusted_ms = trusted_time(clock_ms, *noted_ms, request.trusted_limit_ms);

  Sweeping sweeping{{clock_ms, trusted_ms, request.has_queue}, request.limit, 0, {clock_ms, trusted_ms}};
  Result<void> done;
  for (const Lane lane : {Lane::expiry, Lane::release, Lane::retention}) {
    if (done) done = sweep_lane(lane, sweeping);
  }
  const bool notes = note_is_due(trusted_ms, *noted_ms);
  if (notes) batch_.Put(engine().meta(), clock_key, std::to_string(trusted_ms));
  if (done) done = commit();
  if (!done) {
    sweep_from_ = {};
    co_return fail(std::move(done.error()));
  }
  if (notes) noted_ms_ = trusted_ms;
  if (!sweeping.report.more) database_.collect_garbage();
  co_return sweeping.report;
}

Result<void> RecordWriter::sweep_lane(Lane lane, Sweeping& sweeping) {
  const PlaceRange due = due_in(lane, sweeping.time);
  std::string& from = sweep_from_[static_cast<std::size_t>(lane)];
  const std::string first = std::max(from, numbered_key(due.first));
  const std::string end = numbered_key(due.last + 1);
  if (first >= end) return {};
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &end_slice;
  const std::unique_ptr<rocksdb::Iterator> at(engine().db->NewIterator(read, engine().purge_entries()));
  from = end;  // `stage_place` may lower it again
  for (at->Seek(first); at->Valid(); at->Next(), --sweeping.records_left) {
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

Result<void> RecordWriter::sweep_entry(std::string_view entry, Sweeping& sweeping) {
  const Result<IndexEntry> parsed = parse_index_entry(entry);
  if (!parsed) return fail(parsed.error());
  const auto [place, key] = *parsed;
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  rocksdb::PinnableSlice stored;
  const rocksdb::Status status = engine().db->Get(read, engine().records(), key, &stored);
  if (!status.ok() && !status.IsNotFound() && !status.IsCorruption()) {
    return fail(to_error(status, "reading a record before its expiry"));
  }
  sweeping.bytes_read += stored.size();
  auto head = decode_head(stored.ToStringView());
  // A damaged record stays as it is, and must not hold up those behind it.
  const Swept swept = status.ok() && head ? sweep(key, head->record, place, sweeping.time) : Swept();
  if (swept.place == place) return {};
  batch_.Delete(engine().purge_entries(), entry);
  if (swept.place) stage_place(key, *swept.place);
  if (swept.announced_at_ms) {
    add_expiry(key, head->record.version, *swept.announced_at_ms);
    ++sweeping.report.announced;
  }
  if (swept.action == Swept::Action::keep) return {};
  database_.note_garbage(head->value.size());
  if (swept.action == Swept::Action::release) {
    stage_record(key, head->record, {});
  } else {
    batch_.Delete(engine().records(), key);
    ++sweeping.report.removed;
  }
  return {};
}

// 0: none.
Result<std::uint64_t> RecordWriter::noted_time() {
  if (noted_ms_) return *noted_ms_;
  std::string text;
  const rocksdb::Status status = engine().db->Get(rocksdb::ReadOptions(), engine().meta(), clock_key, &text);
  if (!status.ok() && !status.IsNotFound()) return fail(to_error(status, "reading the trusted time"));
  return noted_ms_.emplace(parse_digits<std::uint64_t>(text).value_or(0));
}

// ---- the purge

Task<Result<PurgeReport>> RecordWriter::purge(PurgeRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  if (auto admitted = database_.admit_purge(); !admitted) co_return fail(std::move(admitted.error()));
  if (auto begun = begin(); !begun) co_return fail(std::move(begun.error()));
  const std::string end = numbered_key(place_in(Lane::retention, request.before_at(time_.wall_ms())));
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &end_slice;

  PurgeReport report;
  std::size_t scanned = 0;
  const std::unique_ptr<rocksdb::Iterator> at(engine().db->NewIterator(read, engine().purge_entries()));
  for (at->Seek(purge_from_); at->Valid() && scanned < request.limit; at->Next(), ++scanned) {
    batch_.Delete(engine().purge_entries(), at->key());
    const Result<IndexEntry> entry = parse_index_entry(at->key().ToStringView());
    if (!entry) co_return fail(entry.error());
    rocksdb::PinnableSlice stored;
    const rocksdb::Status status = engine().db->Get(rocksdb::ReadOptions(), engine().records(), entry->key, &stored);
    if (status.IsNotFound()) continue;
    if (!status.ok()) co_return fail(to_error(status, "reading a record before purging it"));
    const auto head = decode_head(stored.ToStringView());
    if (!head) co_return fail(head.error());
    if (retention_start_ms(head->record) != entry->place) continue;  // it was written again
    batch_.Delete(engine().records(), entry->key);
    database_.note_garbage(stored.size());
    ++report.removed;
  }
  if (!at->status().ok()) co_return fail(to_error(at->status(), "looking for records to purge"));
  report.more = at->Valid();
  std::string next = report.more ? at->key().ToString() : std::string();

  if (auto committed = commit(); !committed) co_return fail(std::move(committed.error()));
  purge_from_ = std::move(next);
  if (!report.more) database_.collect_garbage();
  co_return report;
}

// ---- staging

Result<void> RecordWriter::begin() {
  stop_counting();
  if (!newest_change_) {
    const auto newest = newest_position(engine());
    if (!newest) return fail(database_.cannot_write(newest.error()));
    newest_change_ = *newest;
    sweep_from_ = {};  // the step that failed may be undone
    noted_ms_.reset();
  }
  newest_staged_ = *newest_change_;
  batch_.Clear();
  chunk_.clear();
  return {};
}

void RecordWriter::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  chunk_.add(key, record, bytes);
  if (chunk_.full()) newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
}

void RecordWriter::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  chunk_.add_expiry(key, version, expired_at_ms);
  if (chunk_.full()) newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
}

void RecordWriter::stage_record(std::string_view key, const Record& record, std::string_view bytes) {
  const std::string head = encode_head(record);
  const rocksdb::Slice key_part(key);
  const std::array<rocksdb::Slice, 2> value_parts = {head, bytes};
  batch_.Put(engine().records(), rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(value_parts.data(), 2));
}

void RecordWriter::stage_place(std::string_view key, std::uint64_t place) {
  std::string entry = numbered_key(place, key);
  batch_.Put(engine().purge_entries(), entry, rocksdb::Slice());
  const std::uint64_t lane = place >> lane_shift;
  // The first lane is only swept for what earlier programs left in it.
  if (static_cast<Lane>(lane) != Lane::retention && entry < sweep_from_[lane]) sweep_from_[lane] = std::move(entry);
}

Result<void> RecordWriter::commit() {
  newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
  if (batch_.Count() == 0) return {};
  const MonotonicTime begun = time_.now();
  const Result<void> written = database_.write(batch_);
  batches_.add();
  sync_time_.observe(time_.now() - begun);
  if (batch_.GetDataSize() > batch_bytes_kept) batch_ = rocksdb::WriteBatch();
  newest_change_ = written ? std::optional(newest_staged_) : std::nullopt;
  return written;
}

}  // namespace armazem::rocks
