#include "adapters/memory/memory_store.h"

#include "adapters/common/store_rules.h"
#include "core/clock_guard.h"
#include "core/running_flushes.h"
#include "core/text.h"

namespace armazem {

MemoryStore::MemoryStore(const TimeSource& time, std::size_t changes_kept)
    : time_(time), changes_kept_(changes_kept), log_id_(random_name()) {}

Task<Result<std::optional<Record>>> MemoryStore::get(const Key& key, Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<std::optional<Record>>>(too_late("the read"));
  const MutexLock lock(mutex_);
  const auto found = records_.find(key.text());
  return Task<Result<std::optional<Record>>>(found == records_.end() ? std::nullopt
                                                                     : std::optional(found->second.record));
}

Task<Result<Snapshot>> MemoryStore::get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                             Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<Snapshot>>(too_late("the read"));
  const MutexLock lock(mutex_);
  Snapshot snapshot{time_.wall_ms(), {}};
  std::size_t bytes = 0;
  for (const auto& [key, with_value, is_overwritten, reads_part] : keys) {
    const auto found = records_.find(key.text());
    std::optional<Record>& record = snapshot.records.emplace_back();
    if (found == records_.end()) continue;
    record = found->second.record;
    if (!with_value && record->value.form != ValueForm::paged) free_buffer(record->value.bytes);
    bytes += record->value.bytes.size();
    snapshot.too_large = bytes > bytes_max;
    if (snapshot.too_large) break;
  }
  return Task<Result<Snapshot>>(std::move(snapshot));
}

Task<Result<Ending>> MemoryStore::read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<Ending>>(too_late("the read"));
  const MutexLock lock(mutex_);
  return Task<Result<Ending>>(run_on_source(transaction, *this, time_.wall_ms(), bytes_max));
}

void MemoryStore::load_record(Slot& slot) {
  mutex_.assert_held();
  slot.state = Slot::State::loaded;
  slot.has_value = true;
  const auto found = records_.find(slot.key->text());
  if (found == records_.end()) return;
  slot.record = found->second.record;
  slot.is_expiry_announced = is_announced_at(found->second.place.value_or(0));
}

void MemoryStore::load_page(PageSlot& page) {
  mutex_.assert_held();
  const auto found = records_.find(page.name.key().text());
  page.state = found != records_.end() ? Slot::State::loaded : Slot::State::damaged;
  if (found != records_.end()) page.bytes = found->second.record.value.bytes;
}

std::optional<KeyListing> MemoryStore::list_keys(const KeyQuery& query) {
  mutex_.assert_held();
  return listing_of(scan_page(scan_request_of(query), key_range(query)));
}

std::size_t MemoryStore::page_count() {
  const MutexLock lock(mutex_);
  const auto is_page = [](const Records::value_type& stored) { return stored.first.starts_with(page_key_prefix); };
  return static_cast<std::size_t>(std::ranges::count_if(records_, is_page));
}

// Like the other stores, it hands out no value that was not asked for.
void MemoryStore::load(WriteStep& step, std::size_t bytes_max) {
  for (Slot& slot : step.slots()) {
    slot.state = Slot::State::loaded;
    const auto found = records_.find(slot.key->text());
    if (found == records_.end()) continue;
    slot.is_expiry_announced = is_announced_at(found->second.place.value_or(0));
    const Record& stored = found->second.record;
    slot.record = {{{}, stored.value.content_type, stored.value.form},
                   stored.tombstone,
                   stored.version,
                   stored.expires_at_ms,
                   stored.history};
    if (stored.value.form == ValueForm::paged) slot.record->value.bytes = stored.value.bytes;
  }
  std::size_t bytes = 0;
  for (const auto& [slot, with_value] : step.loads()) {
    if (!with_value || !slot->record) continue;
    const std::string& value = records_.at(slot->key->text()).record.value.bytes;
    bytes += value.size();
    if (bytes > bytes_max) return;
    slot->record->value.bytes = value;
    slot->has_value = true;
  }
}

Task<Result<BatchResult>> MemoryStore::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (auto checked = check_batch(batch.mutations); !checked) return Task<Result<BatchResult>>(fail(checked.error()));
  if (deadline.expired(time_.now())) return Task<Result<BatchResult>>(too_late("the write"));
  const MutexLock lock(mutex_);
  const std::vector<std::uint32_t> order = step_order(batch);
  WriteStep step(batch, order);
  load(step, batch.bytes_max);
  BatchResult result(batch);
  const std::uint64_t now_ms = time_.wall_ms();
  step.decide(guard.at(now_ms), *this, *this, result);
  for (const RemovedRange& range : step.workspace().removed_ranges()) remove_range(range, step.workspace());
  step.workspace().for_each_slot([this](const Slot& slot) {
    mutex_.assert_held();
    store_slot(slot);
  });
  step.workspace().for_each_page([this, now_ms](const PageSlot& page) {
    mutex_.assert_held();
    store_page(page, now_ms);
  });
  feed_.deliver(events_);
  step.name_used_keys(result);
  return Task<Result<BatchResult>>(std::move(result));
}

// A key that the batch has changed has already lost its old value.
void MemoryStore::remove_range(const RemovedRange& range, Workspace& workspace) {
  std::set<std::string_view> changed;
  workspace.for_each_slot([&changed](const Slot& slot) {
    if (slot.changed) changed.insert(slot.key->text());
  });
  for (auto at = records_.lower_bound(range.keys.first); at != records_.end() && at->first < range.keys.end; ++at) {
    Record& record = at->second.record;
    if (record.tombstone || changed.contains(at->first)) continue;
    if (record.value.form == ValueForm::paged) workspace.drop_collection(record.value.bytes);
    record = tombstone_of_flushed(record, range.tick);
    set_place(*at, place_of(at->first, record));
    add_change(at->first, record, {});
  }
}

void MemoryStore::store_slot(const Slot& slot) {
  if (!slot.changed) return;
  Records::value_type& stored = *records_.try_emplace(slot.key->text()).first;
  stored.second.record = *slot.record;
  if (slot.borrowed) stored.second.record.value.bytes = slot.bytes();
  set_place(stored, place_of(stored.first, *slot.record));
}

void MemoryStore::store_page(const PageSlot& page, std::uint64_t now_ms) {
  const Key key = page.name.key();
  if (page.fate == PageSlot::Fate::removed) {
    records_.erase(key.text());
  } else if (page.changed) {
    Record& record = records_[key.text()].record;
    record = record_of_page(page, now_ms);
    record.value.bytes = page.bytes;
  }
  if (page.fate == PageSlot::Fate::dropped) drop_page(key, now_ms);
}

void MemoryStore::drop_page(const Key& key, std::uint64_t now_ms) {
  const auto found = records_.find(key.text());
  if (found != records_.end()) set_place(*found, place_of_dropped_page(now_ms));
}

void MemoryStore::set_place(Records::value_type& stored, std::optional<std::uint64_t> place) {
  if (stored.second.place) places_.erase({*stored.second.place, stored.first});
  stored.second.place = place;
  if (place) places_.emplace(*place, stored.first);
}

Task<Result<ScanPage>> MemoryStore::scan(ScanRequest request, Deadline deadline) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) {
    return Task<Result<ScanPage>>(fail(checked.error()));
  }
  if (deadline.expired(time_.now())) return Task<Result<ScanPage>>(too_late("the read"));
  const MutexLock lock(mutex_);
  return Task<Result<ScanPage>>(scan_page(request, key_range(request)));
}

ScanPage MemoryStore::scan_page(const ScanRequest& request, const KeyRange& range) const {
  ScanPage page;
  std::size_t bytes = 0;
  for (auto at = records_.lower_bound(range.first); at != records_.end() && at->first < range.end; ++at) {
    const std::string& text = at->first;
    const Record& record = at->second.record;
    if (page.entries.size() == request.limit || bytes >= request.bytes_max) return page;
    page.next_after = text;
    if (!record.live_at(request.now_ms)) {
      page.passed.push_back(*listed_key(text));
      continue;
    }
    page.entries.push_back({*listed_key(text), record, record.value.bytes.size()});
    if (request.keys_only && record.value.form != ValueForm::paged) page.entries.back().record.value.bytes.clear();
    bytes += text.size() + page.entries.back().record.value.bytes.size();
  }
  page.next_after.reset();
  return page;
}

Task<Result<ExpireReport>> MemoryStore::expire(ExpireRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<ExpireReport>>(too_late("the write"));
  const MutexLock lock(mutex_);
  ExpireReport report{time_.wall_ms()};
  noted_ms_ = report.trusted_ms = trusted_time(report.clock_ms, noted_ms_, request.trusted_limit_ms);
  const SweepTime time{report.clock_ms, report.trusted_ms, request.has_queue};
  std::size_t looked_at = 0;
  for (const Lane lane : {Lane::expiry, Lane::release}) {
    const PlaceRange due = due_in(lane, time);
    for (auto at = places_.lower_bound({due.first, ""}); at != places_.end() && at->first <= due.last;
         at = places_.lower_bound({due.first, ""})) {
      report.lag_ms = std::max(report.lag_ms, lag_of(at->first, time));
      report.more = looked_at == request.limit;
      if (report.more) break;
      ++looked_at;
      const auto stored = records_.find(at->second);
      const Swept swept = sweep(stored->first, stored->second.record, at->first, time);
      if (swept.announced_at_ms) {
        add_expiry(stored->first, stored->second.record.version, *swept.announced_at_ms);
        ++report.announced;
      }
      set_place(*stored, swept.place);
      for (const Key& page : swept.dropped_pages) drop_page(page, time.trusted_ms);
      for (const Key& page : swept.removed_pages) records_.erase(page.text());
      if (swept.action != Swept::Action::remove) continue;
      records_.erase(stored);
      ++report.removed;
    }
  }
  feed_.deliver(events_);
  return Task<Result<ExpireReport>>(report);
}

Task<Result<PurgeReport>> MemoryStore::purge(PurgeRequest request, Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<PurgeReport>>(too_late("the write"));
  const std::uint64_t before_ms = request.before_at(time_.wall_ms());
  const MutexLock lock(mutex_);
  PurgeReport report;
  while (!places_.empty() && places_.begin()->first < place_in(Lane::retention, before_ms)) {
    report.more = report.removed == request.limit;
    if (report.more) break;
    records_.erase(places_.begin()->second);
    places_.erase(places_.begin());
    ++report.removed;
  }
  return Task<Result<PurgeReport>>(report);
}

Task<TierHealth> MemoryStore::health(Deadline) { return Task<TierHealth>(TierHealth{true, "memory"}); }

void MemoryStore::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  mutex_.assert_held();
  events_.add(event_of_write(key, record.version, record.tombstone));
  Change change{0, *Key::parse(std::string(key)), record.version, std::nullopt};
  if (!record.tombstone) {
    change.value = {record.value.content_type, record.value.form, bytes.size(), std::nullopt, record.expires_at_ms};
    if (logged_whole(bytes)) change.value->bytes = bytes;
  }
  log(std::move(change));
}

void MemoryStore::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  mutex_.assert_held();
  events_.add({.kind = FeedEvent::Kind::expired, .name = key});
  log({0, *Key::parse(std::string(key)), version, std::nullopt, expired_at_ms});
}

void MemoryStore::add_message(const ChannelMessage& message) {
  mutex_.assert_held();
  events_.add(event_of_message(message));
}

void MemoryStore::log(Change change) {
  mutex_.assert_held();
  change.position = ++last_position_;
  changes_bytes_ += changes_.emplace_back(std::move(change)).size_bytes();
  while (changes_.size() > changes_kept_ || changes_bytes_ > limits::change_log_bytes_max) {
    changes_bytes_ -= changes_.front().size_bytes();
    changes_.pop_front();
  }
}

LogPoint MemoryStore::point_at(std::uint64_t position) const {
  const std::uint64_t dropped = last_position_ - changes_.size();
  return position > dropped ? changes_[position - dropped - 1].point() : LogPoint(position);
}

Task<Result<ChangePage>> MemoryStore::read_changes(ChangesRequest request, Deadline deadline) {
  if (auto checked = check_page(request.limit, limits::change_page_max); !checked) {
    return Task<Result<ChangePage>>(fail(checked.error()));
  }
  if (deadline.expired(time_.now())) return Task<Result<ChangePage>>(too_late("the read"));
  const MutexLock lock(mutex_);
  const std::uint64_t dropped = last_position_ - changes_.size();
  const std::uint64_t after = request.after.position;
  ChangePage page;
  if (after < dropped || after > last_position_ || !request.after.matches(point_at(after))) {
    page.next = dropped;
    page.lost = true;
    return Task<Result<ChangePage>>(std::move(page));
  }
  std::size_t bytes = 0;
  page.next = request.after;
  for (std::size_t i = after - dropped; i < changes_.size() && bytes < request.bytes_max; ++i) {
    if (page.changes.size() == request.limit) break;
    page.changes.push_back(changes_[i]);
    page.next = changes_[i].point();
    bytes += changes_[i].size_bytes();
  }
  return Task<Result<ChangePage>>(std::move(page));
}

Task<Result<ChangeLogState>> MemoryStore::change_log_state(Deadline deadline) {
  if (deadline.expired(time_.now())) return Task<Result<ChangeLogState>>(too_late("the read"));
  const MutexLock lock(mutex_);
  return Task<Result<ChangeLogState>>(
      ChangeLogState{log_id_, last_position_ - changes_.size(), point_at(last_position_)});
}

}  // namespace armazem
