#include "core/transaction.h"

#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <random>
#include <ranges>
#include <utility>

#include "core/apply.h"
#include "core/assert.h"
#include "core/collection.h"
#include "core/random_numbers.h"
#include "core/stamps.h"
#include "core/workspace.h"

namespace armazem {
namespace {

constexpr std::size_t written_slot_work = 32;  // See Workspace::work.

}  // namespace

std::size_t Transaction::size_bytes() const noexcept {
  std::size_t bytes = argument_bytes;
  for (const DeclaredKey& declared : keys) bytes += declared.key.text().size() + limits::declared_key_bytes;
  return bytes;
}

Ending TransactionView::run(Transaction& transaction, std::span<Slot* const> slots, std::size_t bytes_max) {
  transaction_ = &transaction;
  transaction.newest = {};
  slots_ = slots;
  opened_.clear();
  bytes_max_ = bytes_max;
  committed_bytes_ = written_records_ = written_key_bytes_ = draws_ = 0;
  has_published_ = false;
  workspace_.begin_transaction(bytes_max, transaction.memory);
  if (transaction.is_large) load_declared();
  if (workspace_.obstacle() == Obstacle::none) transaction.run(*this);
  const bool has_committed = transaction.newest != Tick() || has_published_;
  const Obstacle obstacle = has_committed ? Obstacle::none : workspace_.obstacle();
  roll_back();
  switch (obstacle) {
    case Obstacle::reads_too_much: return Ending::reads_too_much;
    case Obstacle::damaged: return Ending::damaged;
    case Obstacle::locked: return Ending::locked;
    case Obstacle::none: break;
  }
  return Ending::done;
}

// The store has loaded no more than an ordinary transaction may have.
void TransactionView::load_declared() {
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    if (transaction_->keys[i].with_value || slots_[i]->state == Slot::State::not_loaded) workspace_.load(*slots_[i]);
  }
}

std::size_t TransactionView::used_bytes() const noexcept {
  return std::max(committed_bytes_ + workspace_.written_bytes(), workspace_.loaded_bytes());
}

void TransactionView::log_collections() {
  for (Slot* const slot : awaiting_log_) {
    if (std::exchange(slot->awaits_log, false)) log_write(*changes_, *slot, Effect::replaced);
  }
  awaiting_log_.clear();
}

// ---- reading

std::size_t TransactionView::open(Key key) {
  opened_.push_back(&workspace_.open(std::move(key)));
  return slots_.size() + opened_.size() - 1;
}

std::size_t TransactionView::open_plain(std::string_view key) {
  Slot* const known = workspace_.open_again(key);
  if (known == nullptr) return open(Key::parse(std::string(key)).value());
  opened_.push_back(known);
  return slots_.size() + opened_.size() - 1;
}

void TransactionView::close_opened() {
  for (Slot* const slot : opened_) {
    if (const Staged* const staged = staged_of(*slot); staged != nullptr && staged->removes) {
      workspace_.release_deleted(*slot);
    }
  }
  opened_.clear();
  workspace_.release_absent_keys();
}

TransactionView::Entry TransactionView::entry_of(const Slot& slot) const noexcept {
  if (const Staged* const staged = staged_of(slot)) {
    if (staged->removes || (staged->expires_at_ms && *staged->expires_at_ms <= now_ms_)) return {};
    const Value& value = staged->value ? *staged->value : slot.record->value;
    const std::string_view bytes = staged->value ? std::string_view(value.bytes) : slot.bytes();
    return {true, bytes, value.content_type, value.form, staged->expires_at_ms, {}};
  }
  if (!slot.record || !slot.record->live_at(now_ms_)) return {};
  if (!slot.changed && (slot.was_missed || workspace_.is_hidden(slot.key->text()))) return {};
  const Record& found = *slot.record;
  return {true, slot.bytes(), found.value.content_type, found.value.form, found.expires_at_ms, found.version};
}

const TransactionView::SlotsByKey& TransactionView::written_slots() {
  if (written_) return *written_;
  SlotsByKey& written = written_.emplace();
  workspace_.for_each_slot([&written](Slot& slot) {
    if (slot.changed || slot.staged != 0) written.emplace(slot.key->text(), &slot);
  });
  workspace_.work += written.size() * written_slot_work;
  return written;
}

KeyListing TransactionView::list_keys(std::string prefix, std::string after) {
  const KeyQuery query{std::move(prefix), std::move(after), now_ms_};
  KeyListing listing = workspace_.list_stored_keys(query).value_or(KeyListing());
  const KeyRange page{std::max(query.prefix, query.after + '\0'),
                      listing.next_after ? *listing.next_after + '\0' : query.prefix + '\xFF'};
  std::vector<std::string_view> written;
  std::vector<KeyListing::Entry> live;
  const SlotsByKey& slots = written_slots();
  for (auto at = slots.lower_bound(page.first); at != slots.end() && page.contains(at->first); ++at) {
    workspace_.work += written_slot_work;
    written.push_back(at->first);
    const Entry entry = entry_of(*at->second);
    if (entry.live) live.push_back({std::string(at->first), shape_of(entry.content_type)});
  }
  std::erase_if(listing.entries, [&](const KeyListing::Entry& stored) {
    return std::ranges::binary_search(written, std::string_view(stored.key));
  });
  std::ranges::move(live, std::back_inserter(listing.entries));
  std::ranges::sort(listing.entries, {}, &KeyListing::Entry::key);
  return listing;
}

const Record* TransactionView::record(std::size_t key) const noexcept {
  const std::optional<Record>& found = slot_at(key).record;
  return found ? &*found : nullptr;
}

std::uint64_t TransactionView::random() {
  while (transaction_->seed == 0) {
    thread_local std::mt19937_64 seeds{std::uint64_t{std::random_device{}()} << 32U | std::random_device{}()};
    transaction_->seed = seeds();
  }
  return nth_random_number(transaction_->seed, ++draws_);
}

// Two transactions of one process never have the same tick, so only those of different ones depend on chance.
CollectionId TransactionView::new_collection_id() {
  const std::array<std::uint64_t, 2> parts{__builtin_bswap64(transaction_->not_before.bits()), random()};
  return std::bit_cast<CollectionId>(parts);
}

// ---- writing

void TransactionView::put(std::size_t key, Value value, std::optional<std::uint64_t> expires_at_ms, Write write) {
  drop_replaced_pages(slot_at(key), value);
  if (value.form == ValueForm::paged) workspace_.note_head(value.bytes);
  Staged& staged = stage(key, write, value.bytes.size());
  staged.removes = false;
  staged.value = std::move(value);
  staged.expires_at_ms = expires_at_ms;
}

void TransactionView::set_expiry(std::size_t key, std::optional<std::uint64_t> expires_at_ms) {
  const Slot& slot = slot_at(key);
  const Staged* const staged = staged_of(slot);
  const bool has_value =
      key >= slots_.size() || transaction_->keys[key].with_value || (staged != nullptr && staged->value);
  ARMAZEM_ASSERT(get(key).live && has_value);
  const std::size_t unwritten = slot.changed ? 0 : get(key).bytes.size();
  stage(key, Write::edit, staged != nullptr ? staged->bytes : unwritten).expires_at_ms = expires_at_ms;
}

// It edits the slot's own value until the journal is as large as that. From then on, it edits a staged copy.
void TransactionView::overwrite(std::size_t key, std::size_t offset, std::string_view part) {
  const Entry old = get(key);
  ARMAZEM_ASSERT(old.form != ValueForm::paged);
  set_expiry(key, old.expires_at_ms);
  Slot& slot = slot_at(key);
  const std::size_t size = std::max(old.bytes.size(), offset + part.size());
  Staged& staged = stage(key, Write::edit, staged_of(slot)->bytes + size - old.bytes.size());
  staged.journal_bytes += sizeof(Overwritten) + part.size();
  if (!staged.value && (slot.borrowed || staged.journal_bytes > old.bytes.size())) staged.value = old.value();
  std::string& bytes = staged.value ? staged.value->bytes : slot.record->value.bytes;
  if (!staged.value) {
    const std::size_t begin = std::min(offset, bytes.size());
    staged.journal.push_back({bytes.size(), begin, bytes.substr(begin, part.size())});
  }
  bytes.resize(size);
  part.copy(&bytes[offset], part.size());
}

// A value that was released is loaded again as it is stored.
void TransactionView::undo_overwrites(const Staged& staged) {
  if (!staged.slot->has_value) return;
  for (const Overwritten& one : std::views::reverse(staged.journal)) {
    std::string& bytes = staged.slot->record->value.bytes;
    bytes.resize(one.value_bytes);
    one.part.copy(&bytes[one.offset], one.part.size());
  }
}

void TransactionView::remove(std::size_t key, Write write) {
  drop_replaced_pages(slot_at(key), Value());
  stage_removal(key, write);
}

void TransactionView::remove_if_stored(std::size_t key) {
  const Slot& slot = slot_at(key);
  const Staged* const staged = staged_of(slot);
  if (staged != nullptr ? !staged->removes : slot.record && !slot.record->tombstone) remove(key);
}

// The range hides only stored records, so what this batch has written is removed key by key.
void TransactionView::remove_range(const KeyRange& range) {
  ARMAZEM_ASSERT(workspace_.removes_ranges() && range.end <= "\xFF");
  const SlotsByKey& slots = written_slots();
  for (auto at = slots.lower_bound(range.first); at != slots.end() && range.contains(at->first); ++at) {
    workspace_.work += written_slot_work;
    opened_.push_back(at->second);
    remove_if_stored(slots_.size() + opened_.size() - 1);
    opened_.pop_back();
  }
  workspace_.remove_range({range, transaction_->not_before});
}

void TransactionView::move(std::size_t from, std::size_t to) {
  const Entry source = get(from);
  ARMAZEM_ASSERT(source.live && !is_same_key(from, to));
  put(to, source.value(), source.expires_at_ms, Write::replacement);
  stage_removal(from, Write::replacement);
}

void TransactionView::restore_as(std::size_t key, const Version& version, std::optional<std::uint64_t> expires_at_ms) {
  const Slot& slot = slot_at(key);
  Staged* const staged = staged_of(slot);
  ARMAZEM_ASSERT(staged != nullptr && !staged->removes && (!slot.record || slot.record->version < version));
  staged->restored = version;
  staged->expires_at_ms = expires_at_ms;
}

void TransactionView::publish(const ChannelMessage& message) {
  put_message(staged_messages_, message);
  staged_bytes_ += message.channel.size() + message.payload.size() + limits::published_message_bytes;
  count_staged();
}

// An expired head still owns its pages.
void TransactionView::drop_replaced_pages(const Slot& slot, const Value& next) {
  const Staged* const staged = staged_of(slot);
  const Value* const stored = slot.record ? &slot.record->value : nullptr;
  const Value* const old = staged != nullptr && staged->value ? &*staged->value : stored;
  if (old == nullptr || old->form != ValueForm::paged) return;
  if (next.form != ValueForm::paged || !Head::have_same_id(old->bytes, next.bytes)) {
    workspace_.drop_collection(old->bytes);
  }
}

TransactionView::Staged& TransactionView::stage(std::size_t key, Write write, std::size_t bytes) {
  Slot& slot = slot_at(key);
  if (slot.staged == 0) {
    if (staged_count_ == staged_.size()) staged_.push_back(std::make_unique<Staged>());
    staged_[staged_count_]->slot = &slot;
    slot.staged = static_cast<std::uint32_t>(++staged_count_);
    if (written_) written_->emplace(slot.key->text(), &slot);
    ++written_records_;
    written_key_bytes_ += slot.key->text().size();
  }
  Staged& staged = *staged_of(slot);
  staged.replaces = staged.replaces || write == Write::replacement;
  staged_bytes_ += bytes - std::exchange(staged.bytes, bytes);
  count_staged();
  return staged;
}

void TransactionView::count_staged() noexcept {
  workspace_.count_records(committed_bytes_ + staged_bytes_ + written_key_bytes_, written_records_);
}

void TransactionView::stage_removal(std::size_t key, Write write) {
  Staged& staged = stage(key, write, 0);
  staged.removes = true;
  staged.value = Value();
  staged.expires_at_ms.reset();
}

bool TransactionView::writes_too_much() const noexcept {
  return committed_bytes_ + staged_bytes_ + workspace_.written_bytes() > bytes_max_;
}

void TransactionView::commit() {
  workspace_.check_heads();
  if (workspace_.obstacle() != Obstacle::none) return;
  for (std::size_t i = 0; i < staged_count_; ++i) commit(*staged_[i]);
  if (!staged_messages_.empty()) commit_messages();
  if (!workspace_.removed_ranges().empty()) {
    transaction_->newest = std::max(transaction_->newest, transaction_->not_before);
  }
  committed_bytes_ += staged_bytes_;
  workspace_.keep();
  clear_staged();
}

std::uint64_t TransactionView::next_microsecond() noexcept {
  const std::uint64_t us = workspace_.next_microsecond();
  seen_time_ = Tick::from_ms(us / 1000);
  return us;
}

void TransactionView::commit(Staged& staged) {
  ARMAZEM_ASSERT(changes_ != nullptr);
  Slot& slot = *staged.slot;
  const bool was_live = slot.record && slot.record->live_at(now_ms_);
  const std::optional<Expiry> before = unannounced_expiry_of(slot);
  const std::optional<Tick> unread = std::exchange(slot.unread_up_to, std::nullopt);
  const Effect effect = unread ? Effect::created_or_replaced
                               : effect_of(staged.removes ? Mutation::Kind::remove : Mutation::Kind::put, was_live);
  Record& written = slot.record ? *slot.record : slot.record.emplace();
  const Tick tick = std::max({transaction_->not_before, seen_time_, unread.value_or(written.version.tick()).next()});
  written.version =
      staged.restored.value_or(Version::make(tick, stamps::op_for(transaction_->op, staged.replaces, tick)));
  transaction_->newest = std::max(transaction_->newest, tick);
  written.history.push({written.version, effect});
  written.tombstone = staged.removes;
  written.expires_at_ms = staged.expires_at_ms;
  if (staged.value) {
    written.value = std::move(*staged.value);
    slot.borrowed.reset();
    slot.is_value_replaced = true;
  }
  for (const Overwritten& one : staged.journal) slot.overwritten.push_back({one.offset, one.offset + one.part.size()});
  slot.has_value = slot.changed = slot.changed_by_transaction = true;
  log_expiry(*changes_, slot, effect, before);
  const bool awaited_log = std::exchange(slot.awaits_log, is_logged_once(written.value));
  if (!slot.awaits_log) return log_write(*changes_, slot, effect);
  if (!awaited_log) awaiting_log_.push_back(&slot);
}

void TransactionView::commit_messages() {
  ARMAZEM_ASSERT(changes_ != nullptr);
  ByteReader reader(staged_messages_);
  while (const std::optional<ChannelMessage> message = take_message(reader)) changes_->add_message(*message);
  has_published_ = true;
}

void TransactionView::roll_back() {
  if (staged_count_ > 0) written_.reset();
  for (std::size_t i = 0; i < staged_count_; ++i) undo_overwrites(*staged_[i]);
  workspace_.undo();
  clear_staged();
}

void TransactionView::clear_staged() noexcept {
  for (; staged_count_ > 0; --staged_count_) {
    Staged& staged = *staged_[staged_count_ - 1];
    staged.slot->staged = 0;
    staged = Staged();
  }
  staged_messages_.clear();
  staged_bytes_ = 0;
}

std::optional<Expiry> unannounced_expiry_of(const Slot& slot) noexcept {
  if (slot.is_expiry_announced || !slot.record || !slot.record->expires_at_ms) return std::nullopt;
  return Expiry{slot.record->version, *slot.record->expires_at_ms};
}

void log_expiry(ChangeSink& changes, Slot& slot, Effect effect, const std::optional<Expiry>& before) {
  slot.is_expiry_announced = false;
  const bool has_expired = before && (effect == Effect::created || effect == Effect::nothing_to_delete);
  const std::string& key = slot.key->text();
  if (has_expired && !Key::is_internal(key)) changes.add_expiry(key, before->version, before->at_ms);
}

void log_write(ChangeSink& changes, const Slot& slot, Effect effect) {
  const std::string& key = slot.key->text();
  if (effect != Effect::nothing_to_delete && !Key::is_internal(key))
    changes.add_change(key, *slot.record, slot.bytes());
}

}  // namespace armazem
