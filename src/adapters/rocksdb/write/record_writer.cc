#include "adapters/rocksdb/write/record_writer.h"

#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <filesystem>
#include <limits>
#include <utility>

#include "adapters/rocksdb/record_codec.h"
#include "adapters/rocksdb/record_reads.h"
#include "core/stamps.h"

namespace armazem::rocks {

RecordWriter::RecordWriter(Committer& committer, Stager& stager, Burial& burial, Eviction& eviction,
                           BatchClock& batch_clock, const TimeSource& time, const RocksdbOptions& options)
    : committer_(committer),
      stager_(stager),
      burial_(burial),
      eviction_(eviction),
      batch_clock_(batch_clock),
      time_(time),
      checks_absent_keys_(options.checks_key_filter),
      spare_values_(options.block_cache_bytes / 16),
      pop_mark_(options.path + "/POPPED") {
  // Jobs of the last run may still be out. But one start after the other must not give the reserve away.
  std::error_code ignored;
  if (std::filesystem::exists(pop_mark_, ignored) &&
      committer.space().disk().writable_bytes() >= options.reserve_bytes / 4 * 3)
    stager_.reserve.note_pop(time_.now());
}

// It loads an opened key as it loads a declared one, so that the writer knows how the key was stored.
class RecordWriter::Source final : public RecordSource {
 public:
  Source(RecordWriter& writer, const Batch& batch) noexcept : writer_(writer), batch_(batch) {}

  [[nodiscard]] bool is_local() const noexcept override { return true; }
  // A cache must learn of each key that is deleted.
  [[nodiscard]] bool removes_ranges() const noexcept override { return !batch_.names_used_keys; }

  void load_record(Slot& slot) override {
    slot.unread_up_to.reset();
    slot.state = Slot::State::not_loaded;
    writer_.before_.resize(std::max<std::size_t>(writer_.before_.size(), slot.index + 1));
    const WriteStep::Load load{&slot, true};
    std::size_t room = std::numeric_limits<std::size_t>::max();
    if (Result<void> loaded = writer_.load(load, room); !loaded) failure = std::move(loaded.error());
  }

  void load_page(PageSlot& page) override {
    if (!failure) read_page(page);
    if (writer_.reserve_pass_ != nullptr) writer_.reserve_pass_->meter().note_stored(page);
  }

  std::optional<KeyListing> list_keys(const KeyQuery& query) override {
    if (failure) return std::nullopt;
    const FixedMoment fixed = writer_.committer_.fix(TablePart::keys);
    const Moment moment = fixed.moment();
    EngineSource stored(*writer_.committer_.drained().engine(), moment, {});
    std::optional<KeyListing> listing = stored.list_keys(query);
    failure = stored.failure();
    return listing;
  }

  // So later batches need not check again what this one has read from the disk.
  void trust_checked_pages(Workspace& workspace) const {
    if (!has_unchecked_pages_) return;
    workspace.for_each_page([this](const PageSlot& page) {
      if (page.is_checked && !page.changed) writer_.committer_.trust_page(page.name.key().text());
    });
  }

  std::optional<Error> failure;

 private:
  void read_page(PageSlot& page) {
    page.state = Slot::State::damaged;
    const PageName::KeyBytes key = page.name.key_bytes();
    const auto take = [&](std::string_view stored, bool is_checked) {
      const Result<StoredRecord> head = decode_head(stored);
      if (!head) return;
      page.bytes.reserve(head->value.size() + page_growth_bytes);
      page.bytes = head->value;
      page.state = Slot::State::loaded;
      page.is_checked = is_checked;
      has_unchecked_pages_ = has_unchecked_pages_ || !is_checked;
    };
    const rocksdb::Status status = writer_.committer_.find({key.data(), key.size()}, take);
    if (status.ok() || status.IsNotFound()) return;
    Error error = to_error(status, "reading a record");
    if (error.code == ErrorCode::data_damaged) return;
    page.state = Slot::State::not_loaded;
    failure = std::move(error);
  }

  static constexpr std::size_t page_growth_bytes = 64;  // So most insertions need no new allocation.

  RecordWriter& writer_;
  const Batch& batch_;
  bool has_unchecked_pages_ = false;
};

Task<Result<BatchResult>> RecordWriter::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (!batch.takes_ticket) committer_.drain();  // Until its decision, clients can withdraw their writes.
  if (deadline.expired(time_.now())) co_return too_late("the write");
  if (auto checked = check_batch(batch.mutations); !checked) co_return fail(std::move(checked.error()));
  if (auto admitted = committer_.admit(); !admitted) co_return fail(std::move(admitted.error()));
  if (!stager_.uses_reserve) committer_.space().wait_for_flush();
  eviction_.prepare();
  Result<BatchResult> result = write_now(batch, guard, deadline);
  note_pops(batch);
  if (!result) co_return result;
  outcomes_.add(*result);
  eviction_.keep_up();
  co_return result;
}

Result<BatchResult> RecordWriter::write_now(const Batch& batch, ApplyGuard guard, Deadline deadline) {
  if (committer_.space().disk().is_full()) return write_in_reserve(batch, guard, deadline);
  BatchResult result(batch);
  const Result<StepEnd> end = write_step({batch, step_order(batch), guard, deadline}, result);
  if (!end) return fail(end.error());
  if (*end == StepEnd::lacks_room) return write_in_reserve(batch, guard, deadline);
  stager_.reserve.reset();
  if (*end == StepEnd::exceeds_limit) return write_singly(batch, guard, deadline);
  return result;
}

Result<RecordWriter::StepEnd> RecordWriter::write_step(const StepRequest& request, BatchResult& result) {
  if (auto ready = stager_.begin(); !ready) return fail(std::move(ready.error()));
  stager_.uses_reserve = reserve_pass_ != nullptr;
  const MonotonicTime begun = time_.now();
  WriteStep step(request.batch, request.items, &hash_);
  if (auto loaded = load(step, request.batch.bytes_max); !loaded) return fail(std::move(loaded.error()));

  result.load_time += time_.now() - begun;
  BatchClock::InProgress in_progress = batch_clock_.begin();
  const std::uint64_t now_ms = in_progress->ms;
  Source source(*this, request.batch);
  if (stager_.uses_reserve) {
    step.after_each_run([&](std::uint32_t item) { reserve_pass_->judge_transaction(item, step.workspace()); });
  }
  if (!step.decide(request.guard.at(now_ms), source, committer_.batch(), result)) {
    return fail(source.failure.value_or(Error{ErrorCode::internal, "a full read was incomplete"}));
  }
  if (stager_.uses_reserve && !step.has_transactions()) reserve_pass_->judge_deletes(request.items, step.workspace());
  if (stager_.uses_reserve && reserve_pass_->is_dropped()) return StepEnd::lacks_room;
  // A full disk has rules of its own for what may be added.
  if (!stage_changes(request, step.workspace(), now_ms) && !stager_.uses_reserve) return StepEnd::exceeds_limit;
  if (!stager_.uses_reserve) stage_overwrites(request, result, now_ms);
  if (!claim_room()) return StepEnd::lacks_room;
  stager_.charge_sweep();
  committer_.batch().in_progress = std::move(in_progress);
  if (auto committed = commit(request, result); !committed) return fail(std::move(committed.error()));
  source.trust_checked_pages(step.workspace());
  spare_values_.keep(step.workspace());
  step.name_used_keys(result);
  // So watches know all deletes of a small range before the answer.
  if (!step.workspace().removed_ranges().empty()) burial_.bury_some();
  return StepEnd::written;
}

bool RecordWriter::stage_changes(const StepRequest& request, Workspace& workspace, std::uint64_t now_ms) {
  const KeyCount total_before = stager_.tally.total();
  const std::span<const RemovedRange> removed = workspace.removed_ranges();
  if (!removed.empty()) {
    stager_.removals.add(removed);
    stager_.stage_removals();
    stager_.tally.note_removed(removed);
  }
  std::uint64_t largest_bytes = 0;
  workspace.for_each_slot([&](const Slot& slot) {
    if (!slot.changed) return;
    const std::string& key = slot.key->text();
    Before& before = before_[slot.index];
    const auto flushes_it = [&key](const RemovedRange& one) {
      return one.keys.contains(key) && database_flushed_by(one.keys);
    };
    if (std::ranges::any_of(removed, flushes_it)) before.weight = {};
    stager_.stage_slot(slot, before, now_ms);
    spare_values_.forget(slot);
    if (!eviction_.is_on() || Key::is_internal(key)) return;
    const std::uint64_t bytes = weight_of(key, *slot.record, slot.bytes()).bytes;
    if (bytes > before.weight.bytes) largest_bytes = std::max(largest_bytes, bytes);
  });
  stager_.stage_pages(workspace, now_ms);
  return !eviction_.is_on() || eviction_.has_room(total_before, largest_bytes, only_drains(request));
}

Result<void> RecordWriter::commit(const StepRequest& request, BatchResult& result) {
  result.sync_time = committer_.sync_time();
  if (!request.batch.takes_ticket || !request.may_defer || stager_.uses_reserve) return committer_.commit();
  Result<CommitTicket> ticket = committer_.commit_later();
  if (!ticket) return fail(std::move(ticket.error()));
  result.ticket = std::move(*ticket);
  return {};
}

Result<void> RecordWriter::load(WriteStep& step, std::size_t bytes_max) {
  before_.assign(step.slots().size(), {});
  if (!stager_.uses_reserve) skip_unwanted_records(step);
  std::size_t room = bytes_max + 1;  // 0: a value did not fit
  if (auto loaded = load(step.loads(), room); !loaded) return loaded;
  std::vector<WriteStep::Load> others;
  for (Slot& slot : step.slots()) {
    if (slot.of_mutation && slot.state == Slot::State::not_loaded) others.push_back({&slot, false});
  }
  room = 1;  // They need no values.
  return load(others, room);
}

std::optional<Tick> RecordWriter::allow_blind_write(std::string_view key, std::uint64_t now_ms) noexcept {
  if (stager_.tally.covers(key)) {
    stager_.tally.note_extra_read();
    return std::nullopt;
  }
  return stager_.removals.number_for(key) == 0 ? stager_.stored_keys.allow_blind_write(key, now_ms) : std::nullopt;
}

void RecordWriter::stage_overwrites(const StepRequest& request, const BatchResult& result, std::uint64_t now_ms) {
  for (std::size_t i = 0; i < request.batch.transactions.size(); ++i) {
    Transaction* const transaction = request.batch.transactions[i].get();
    if (!transaction->keys.empty() || result.endings[i] != Ending::done) continue;
    auto* const overwriting = dynamic_cast<OverwritingTransaction*>(transaction);
    if (overwriting != nullptr && overwriting->wants_overwrites) stage_overwrites(*overwriting, now_ms);
  }
}

// The filters know all that the batch has staged so far, so these writes simply follow it.
void RecordWriter::stage_overwrites(OverwritingTransaction& transaction, std::uint64_t now_ms) {
  for (const Overwrite& one : transaction.overwrites) stager_.stored_keys.prefetch(one.key);
  Tick tick = transaction.not_before;
  for (const Overwrite& one : transaction.overwrites) {
    const std::optional<Tick> unread = allow_blind_write(one.key, now_ms);
    if (!unread) return;
    tick = std::max(tick, unread->next());
  }
  Record record;
  for (const Overwrite& one : transaction.overwrites) {
    if (record.value.content_type != one.content_type) record.value = {{}, std::string(one.content_type), one.form};
    record.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
    record.history.push({record.version, Effect::created_or_replaced});
    committer_.batch().add_change(one.key, record, one.bytes);
    stager_.stage_record(one.key, record, one.bytes);
    transaction.newest = std::exchange(tick, tick.next());
  }
  reads_skipped_.add(transaction.overwrites.size());
  transaction.note_overwritten();
}

void RecordWriter::skip_unwanted_records(WriteStep& step) {
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t skipped = 0;
  for (const Slot& slot : step.slots()) stager_.stored_keys.prefetch(slot.key->text());
  for (Slot& slot : step.slots()) {
    if (slot.wants_record) continue;
    slot.unread_up_to = allow_blind_write(slot.key->text(), now_ms);
    if (!slot.unread_up_to) continue;
    slot.state = Slot::State::loaded;
    ++skipped;
  }
  reads_skipped_.add(skipped);
}

Result<void> RecordWriter::load(std::span<const WriteStep::Load> loads, std::size_t& room) {
  while (!loads.empty() && room > 0) {
    boost::container::static_vector<std::string_view, RecordTable::prefetched_keys_max> wanted;
    const auto some = loads.first(std::min(loads.size(), wanted.capacity()));
    for (const WriteStep::Load& one : some) {
      if (!one.slot->unread_up_to) wanted.emplace_back(one.slot->key->text());
    }
    committer_.prefetch({wanted.data(), wanted.size()});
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
  const bool is_absent = stager_.stored_keys.is_absent(key);
  if (is_absent) {
    absent_keys_.add();
    one.slot->state = Slot::State::loaded;
    if (!checks_absent_keys_) return {};
  }
  const rocksdb::Status status =
      committer_.find(key, [&](std::string_view stored, bool /*is_checked*/) { take(one, stored, room); });
  if (status.ok()) {
    ARMAZEM_ASSERT(!is_absent && "the filter of stored keys lacks a key");
  } else if (status.IsNotFound()) {
    if (!is_absent) stager_.stored_keys.note_needless_read();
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
  if (std::optional<Record> tombstone = stager_.removals.tombstone_for(slot.key->text(), *head)) {
    if (!slot.record) stager_.bury(slot.key->text(), *head, *tombstone);  // A slot may be loaded again for its value.
    head = StoredRecord{std::move(*tombstone), {}};
  }
  before_[slot.index] = Before(slot.key->text(), *head);
  before_[slot.index].weight = stager_.tally.weigh(slot.key->text(), *head);
  if (RecentUses& uses = committer_.uses(); uses.is_on() && !head->record.tombstone) {
    uses.note(slot.key->text(), time_.wall_ms());
  }
  if (stager_.uses_reserve) reserve_pass_->meter().note_stored(slot, head->record, head->value);
  slot.is_expiry_announced = stager_.is_expiry_announced(slot.key->text(), head->record);
  slot.record = std::move(head->record);
  if (!slot.wants_value) slot.unwanted_bytes = head->value.size();
  if (!load.with_value) return;
  room -= std::min(room, head->value.size());
  slot.has_value = room > 0;
  if (slot.has_value) spare_values_.fill(slot, head->value);
}

}  // namespace armazem::rocks
