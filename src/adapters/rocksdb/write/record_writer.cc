#include "adapters/rocksdb/write/record_writer.h"

#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <limits>
#include <utility>

#include "adapters/rocksdb/record_codec.h"
#include "core/page.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t batch_bytes_kept = std::size_t{8} << 20;
constexpr std::size_t large_batch_bytes = std::size_t{4} << 20;  // See `stage_log_end`.
// A deleted record and its marker take about this much besides key and value.
constexpr std::size_t deletion_bytes = 64;

std::optional<std::uint64_t> indexed_place_of(std::string_view key, const Record& record) noexcept {
  return is_anonymous_delete(key, record) ? std::nullopt : place_of(key, record);
}

}  // namespace

RecordWriter::RecordWriter(Database& database, BatchClock& batch_clock, const TimeSource& time,
                           const RocksdbOptions& options)
    : database_(database),
      batch_clock_(batch_clock),
      time_(time),
      stored_keys_(database, options.key_filter_bytes != 0 ? options.key_filter_bytes : options.block_cache_bytes / 8),
      checks_absent_keys_(options.checks_key_filter),
      pages_(options.writer_page_bytes()),
      reserve_(options.reserve_bytes) {}

RecordWriter::Before::Before(std::string_view key, const StoredRecord& stored) noexcept
    : place(indexed_place_of(key, stored.record)), lead_ms(stored.lead_ms), value_bytes(stored.value.size()) {}

// ---- batches

// It loads an opened key as it loads a declared one, so that the writer knows how the key was stored.
class RecordWriter::Source final : public EngineSource {
 public:
  Source(RecordWriter& writer, const Batch& batch) noexcept
      : EngineSource(writer.engine(), {}), writer_(writer), batch_(batch) {}

  // A cache must learn of each key that is deleted.
  [[nodiscard]] bool removes_ranges() const noexcept override { return !batch_.returns_records; }

  void load_record(Slot& slot) override {
    slot.unread_up_to.reset();
    slot.state = Slot::State::not_loaded;
    writer_.before_.resize(std::max<std::size_t>(writer_.before_.size(), slot.index + 1));
    const WriteStep::Load load{&slot, true};
    std::size_t room = std::numeric_limits<std::size_t>::max();
    if (Result<void> loaded = writer_.load(load, room); !loaded) fail_with(std::move(loaded.error()));
  }

  void load_page(PageSlot& page) override {
    if (!writer_.pages_.take(page)) EngineSource::load_page(page);
    if (writer_.reserve_pass_ != nullptr) writer_.reserve_pass_->meter().note_stored(page);
  }

 private:
  RecordWriter& writer_;
  const Batch& batch_;
};

Task<Result<BatchResult>> RecordWriter::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (deadline.expired(time_.now())) co_return too_late("the write");
  if (auto checked = check_batch(batch.mutations); !checked) co_return fail(std::move(checked.error()));
  if (auto admitted = database_.admit_write(); !admitted) co_return fail(std::move(admitted.error()));
  if (!uses_reserve_) database_.wait_for_flush();
  if (!database_.disk().is_full()) {
    BatchResult result(batch);
    const Result<bool> written = write_step({batch, step_order(batch), guard, deadline}, result);
    if (!written) co_return fail(written.error());
    if (*written) {
      reserve_.reset();
      outcomes_.add(result);
      co_return result;
    }
  }
  Result<BatchResult> result = write_in_reserve(batch, guard, deadline);
  if (result) outcomes_.add(*result);
  co_return result;
}

Result<bool> RecordWriter::write_step(const StepRequest& request, BatchResult& result) {
  if (auto ready = begin(); !ready) return fail(std::move(ready.error()));
  uses_reserve_ = reserve_pass_ != nullptr;
  const MonotonicTime begun = time_.now();
  WriteStep step(request.batch, request.items, &hash_);
  if (auto loaded = load(step, request.batch.bytes_max); !loaded) return fail(std::move(loaded.error()));

  result.load_time += time_.now() - begun;
  BatchClock::InProgress in_progress = batch_clock_.begin();
  const std::uint64_t now_ms = batch_clock_.batch_ms();
  Source source(*this, request.batch);
  if (uses_reserve_) {
    step.after_each_run([&](std::uint32_t item) { reserve_pass_->judge_transaction(item, step.workspace()); });
  }
  if (!step.decide(request.guard.at(now_ms), source, *this, result)) {
    return fail(source.failure().value_or(Error{ErrorCode::internal, "a full read was incomplete"}));
  }
  if (uses_reserve_ && !step.has_transactions()) reserve_pass_->judge_deletes(request.items, step.workspace());
  if (uses_reserve_ && reserve_pass_->is_dropped()) return false;
  const std::span<const RemovedRange> removed = step.workspace().removed_ranges();
  if (!removed.empty()) {
    removals_.add(removed);
    stage_removals();
  }
  step.workspace().for_each_slot([this, now_ms](const Slot& slot) {
    if (slot.changed) stage_write(slot.key->text(), *slot.record, slot.bytes(), before_[slot.index], now_ms);
  });
  stage_pages(step.workspace(), now_ms);
  if (!claim_room()) return false;
  sweep_debt_.add_batch(std::exchange(entries_added_, 0));
  if (auto committed = commit(); !committed) return fail(std::move(committed.error()));
  step.workspace().for_each_page([this](PageSlot& page) { pages_.give_back(page); });
  step.return_records(result);
  in_progress.reset();
  if (!removed.empty()) bury_some();  // So watches know all deletes of a small range before the answer.
  return true;
}

Result<void> RecordWriter::load(WriteStep& step, std::size_t bytes_max) {
  before_.assign(step.slots().size(), {});
  if (!uses_reserve_) skip_unwanted_records(step);
  std::size_t room = bytes_max + 1;  // 0: a value did not fit
  if (auto loaded = load(step.loads(), room); !loaded) return loaded;
  std::vector<WriteStep::Load> others;
  for (Slot& slot : step.slots()) {
    if (slot.of_mutation && slot.state == Slot::State::not_loaded) others.push_back({&slot, false});
  }
  room = 1;  // They need no values.
  return load(others, room);
}

void RecordWriter::skip_unwanted_records(WriteStep& step) {
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t skipped = 0;
  for (Slot& slot : step.slots()) {
    if (slot.wants_record || removals_.number_for(slot.key->text()) != 0) continue;
    slot.unread_up_to = stored_keys_.allow_blind_write(slot.key->text(), now_ms);
    if (!slot.unread_up_to) continue;
    slot.state = Slot::State::loaded;
    ++skipped;
  }
  reads_skipped_.add(skipped);
}

Result<void> RecordWriter::load(std::span<const WriteStep::Load> loads, std::size_t& room) {
  while (!loads.empty() && room > 0) {
    boost::container::static_vector<std::string_view, HotRecords::prefetched_keys_max> wanted;
    const auto some = loads.first(std::min(loads.size(), wanted.capacity()));
    for (const WriteStep::Load& one : some) {
      if (!one.slot->unread_up_to) wanted.emplace_back(one.slot->key->text());
    }
    engine().hot->prefetch({wanted.data(), wanted.size()});
    for (const WriteStep::Load& one : some) {
      if (one.slot->unread_up_to || room == 0) continue;
      if (auto loaded = load(one, room); !loaded) return loaded;
    }
    loads = loads.subspan(some.size());
  }
  return {};
}

// RocksDB reads whole records of unknown size, so only one is held at a time.
Result<void> RecordWriter::load(WriteStep::Load one, std::size_t& room) {
  const std::string& key = one.slot->key->text();
  const bool is_absent = stored_keys_.is_absent(key);
  if (is_absent) {
    absent_keys_.add();
    one.slot->state = Slot::State::loaded;
    if (!checks_absent_keys_) return {};
  }
  if (!is_absent && !engine().hot->find(key, [&](std::string_view stored) { take(one, stored, room); })) return {};
  rocksdb::PinnableSlice stored;
  const rocksdb::ReadOptions options;
  rocksdb::Status status = engine().db->Get(options, engine().records(), key, &stored);
  if (status.IsNotFound()) status = engine().db->Get(options, engine().tombstones(), key, &stored);
  if (status.ok()) {
    ARMAZEM_ASSERT(!is_absent && "the filter of stored keys lacks a key");
    take(one, stored.ToStringView(), room);
  } else if (status.IsNotFound()) {
    if (!is_absent) stored_keys_.note_needless_read();
    one.slot->state = Slot::State::loaded;
  } else {
    Error error = to_error(status, "reading a record before writing it");
    if (error.code != ErrorCode::data_damaged) return fail(std::move(error));
    one.slot->state = Slot::State::damaged;
  }
  return {};
}

void RecordWriter::take(WriteStep::Load load, std::string_view stored, std::size_t& room) {
  Slot& slot = *load.slot;
  auto head = decode_head(stored);
  slot.state = head ? Slot::State::loaded : Slot::State::damaged;
  if (!head) return;
  if (std::optional<Record> tombstone = removals_.tombstone_for(slot.key->text(), *head)) {
    if (!slot.record) bury(slot.key->text(), *head, *tombstone);  // A slot may be loaded again for its value.
    head = StoredRecord{std::move(*tombstone), {}};
  }
  before_[slot.index] = Before(slot.key->text(), *head);
  if (uses_reserve_) reserve_pass_->meter().note_stored(slot, head->record, head->value);
  slot.record = std::move(head->record);
  if (!slot.wants_value) slot.unwanted_bytes = head->value.size();
  if (!load.with_value) return;
  room -= std::min(room, head->value.size());
  slot.has_value = room > 0;
  if (slot.has_value) slot.record->value.bytes = head->value;
}

// ---- staging

Result<void> RecordWriter::begin() {
  stop_counting();
  if (!newest_change_) {
    const auto newest = newest_position(engine());
    if (!newest) return fail(database_.cannot_write(newest.error()));
    newest_change_ = *newest;
    // If the write that failed has left nothing behind, nobody has missed its events.
    if (std::exchange(has_lost_events_, false) && *newest >= newest_staged_) feed_.report_gap(FeedGap::loss);
    sweep_from_ = {};  // the step that failed may be undone
    noted_ms_.reset();
  }
  newest_staged_ = *newest_change_;
  stored_keys_.look_after();
  if (batch_.GetDataSize() > batch_bytes_kept) batch_ = rocksdb::WriteBatch();  // It was refused.
  batch_.Clear();
  garbage_bytes_ = 0;
  chunk_.clear();
  events_.clear();
  return load_removals();
}

void RecordWriter::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  events_.add(event_of_write(key, record.version, record.tombstone));
  chunk_.add(key, record, bytes);
  if (chunk_.full()) newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
}

void RecordWriter::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  events_.add({.kind = FeedEvent::Kind::expired, .name = key});
  chunk_.add_expiry(key, version, expired_at_ms);
  if (chunk_.full()) newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
}

void RecordWriter::add_message(const ChannelMessage& message) { events_.add(event_of_message(message)); }

// A session that is renewed a thousand times changes the index once, because the sweep moves an early entry.
void RecordWriter::stage_write(std::string_view key, const Record& record, std::string_view bytes, const Before& before,
                               std::uint64_t now_ms) {
  garbage_bytes_ += before.value_bytes - std::min(before.value_bytes, bytes.size());
  const std::optional<std::uint64_t> place = indexed_place_of(key, record);
  // An entry that is due may have been moved to the old expiry, or to another lane.
  const std::uint64_t entry = before.place.value_or(0) - before.lead_ms;
  const bool entry_waits = lane_of(entry) == Lane::expiry && entry > place_in(Lane::expiry, now_ms);
  if (entry_waits && place && lane_of(*place) == Lane::expiry && *place >= entry) {
    return stage_record(key, record, bytes, *place - entry);
  }
  stage_record(key, record, bytes);
  if (place == before.place && before.lead_ms == 0) return;
  if (before.place) batch_.Delete(engine().purge_entries(), numbered_key(entry_waits ? entry : *before.place, key));
  if (!place) return;
  stage_place(key, *place);
  ++entries_added_;
}

// All leaves of a batch have the same record but for their bytes, and so have all inner pages.
void RecordWriter::stage_pages(Workspace& workspace, std::uint64_t now_ms) {
  std::string leaf_head;
  std::string inner_head;
  workspace.for_each_page([&](const PageSlot& page) {
    if (!page.changed && page.fate == PageSlot::Fate::stays) return;
    const PageName::KeyBytes key_bytes = page.name.key_bytes();
    const std::string_view key(key_bytes.data(), key_bytes.size());
    if (page.fate == PageSlot::Fate::removed) {
      if (page.is_new) return;
      garbage_bytes_ +=
          std::max(page.bytes.size(), limits::page_bytes_default);  // Earlier batches may have emptied it.
      return stage_deletion(key);
    }
    if (page.changed) {
      std::string& head = PageView(page.bytes).is_leaf() ? leaf_head : inner_head;
      if (head.empty()) head = encode_head(record_of_page(page, now_ms));
      stage_parts(records_at, key, head, page.bytes);
    }
    if (page.fate == PageSlot::Fate::stays) return;
    stage_place(key, place_of_dropped_page(now_ms));
    ++entries_added_;
  });
}

void RecordWriter::stage_record(std::string_view key, const Record& record, std::string_view bytes,
                                std::uint64_t lead_ms) {
  stored_keys_.note(key, record);
  head_.clear();
  append_head(head_, record, lead_ms, record.tombstone ? 0 : removals_.number_for(key));
  if (!record.tombstone || Key::is_internal(key)) return stage_parts(records_at, key, head_, bytes);
  stage_deletion(key);
  stage_parts(tombstones_at, key, head_, {});
}

void RecordWriter::stage_deletion(std::string_view key) {
  batch_.Delete(engine().records(), key);
  garbage_bytes_ += key.size() + deletion_bytes;
}

// Earlier formats have their tombstones in `records`. A record may hide an old tombstone, which WATCH must not see again.
void RecordWriter::stage_removal(std::string_view key) {
  stage_deletion(key);
  if (!Key::is_internal(key)) batch_.Delete(engine().tombstones(), key);
}

void RecordWriter::stage_parts(FamilyIndex family, std::string_view key, std::string_view head,
                               std::string_view bytes) {
  const rocksdb::Slice key_part(key);
  const std::array<rocksdb::Slice, 2> value_parts = {head, bytes};
  batch_.Put(engine().families[family], rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(value_parts.data(), 2));
}

void RecordWriter::stage_place(std::string_view key, std::uint64_t place) {
  std::string entry = numbered_key(place, key);
  batch_.Put(engine().purge_entries(), entry, rocksdb::Slice());
  std::string& from = sweep_from_[static_cast<std::size_t>(lane_of(place))];
  // The first lane is only swept for what earlier programs left in it.
  if (lane_of(place) != Lane::retention && entry < from) from = std::move(entry);
}

Result<void> RecordWriter::write_staged() {
  if (auto written = database_.write(batch_); !written) return written;
  if (batch_.GetDataSize() > large_batch_bytes) {
    rocksdb::WriteBatch log_end;
    stage_log_end(engine(), log_end);
    if (auto written = database_.write(log_end); !written) return written;
  }
  database_.reclaimer().note_batch(batch_.GetDataSize(), garbage_bytes_);
  return {};
}

Result<void> RecordWriter::commit() {
  newest_staged_ = chunk_.stage(engine(), batch_, newest_staged_);
  if (batch_.Count() == 0) {
    feed_.deliver(events_);  // Messages alone need no sync.
    return {};
  }
  const MonotonicTime begun = time_.now();
  const Result<void> written = write_staged();
  batches_.add();
  sync_time_.observe(time_.now() - begun);
  if (batch_.GetDataSize() > batch_bytes_kept) batch_ = rocksdb::WriteBatch();
  newest_change_ = written ? std::optional(newest_staged_) : std::nullopt;
  has_lost_events_ = !written && !events_.empty();
  if (written) feed_.deliver(events_);
  return written;
}

}  // namespace armazem::rocks
