#include "core/transaction.h"

#include <algorithm>
#include <utility>

#include "core/apply.h"
#include "core/assert.h"
#include "core/stamps.h"

namespace armazem {

std::size_t Transaction::size_bytes() const noexcept {
  std::size_t bytes = argument_bytes;
  for (const DeclaredKey& declared : keys) bytes += declared.key.text().size() + limits::declared_key_bytes;
  return bytes;
}

std::size_t TransactionView::run(Transaction& transaction, std::span<Slot* const> slots) {
  transaction_ = &transaction;
  transaction.newest = {};
  slots_ = slots;
  committed_bytes_ = 0;
  transaction.run(*this);
  roll_back();
  return committed_bytes_;
}

TransactionView::Entry TransactionView::get(std::size_t key) const noexcept {
  const Slot& slot = *slots_[key];
  const Staged* const staged = slot.staged != 0 ? &staged_[slot.staged - 1] : nullptr;
  if (staged != nullptr) {
    if (staged->removes || (staged->expires_at_ms && *staged->expires_at_ms <= now_ms_)) return {};
    const Value& value = staged->value ? *staged->value : slot.record->value;
    const std::string_view bytes = staged->value ? std::string_view(value.bytes) : slot.bytes();
    return {true, bytes, value.content_type, value.form, staged->expires_at_ms, {}};
  }
  if (!slot.record || !slot.record->live_at(now_ms_)) return {};
  const Record& found = *slot.record;
  return {true, slot.bytes(), found.value.content_type, found.value.form, found.expires_at_ms, found.version};
}

const Record* TransactionView::record(std::size_t key) const noexcept {
  const std::optional<Record>& found = slots_[key]->record;
  return found ? &*found : nullptr;
}

std::size_t TransactionView::take_unwanted_bytes() noexcept {
  std::size_t bytes = 0;
  for (Slot* const slot : slots_) bytes += std::exchange(slot->unwanted_bytes, 0);
  return bytes;
}

void TransactionView::put(std::size_t key, Value value, std::optional<std::uint64_t> expires_at_ms, Write write) {
  Staged& staged = stage(key, write, value.bytes.size());
  staged.removes = false;
  staged.value = std::move(value);
  staged.expires_at_ms = expires_at_ms;
}

void TransactionView::set_expiry(std::size_t key, std::optional<std::uint64_t> expires_at_ms) {
  const Slot& slot = *slots_[key];
  ARMAZEM_ASSERT(get(key).live && transaction_->keys[key].with_value);
  const std::size_t unwritten = slot.changed ? 0 : get(key).bytes.size();
  stage(key, Write::edit, slot.staged != 0 ? staged_[slot.staged - 1].bytes : unwritten).expires_at_ms = expires_at_ms;
}

void TransactionView::remove(std::size_t key, Write write) {
  Staged& staged = stage(key, write, 0);
  staged.removes = true;
  staged.value = Value();
  staged.expires_at_ms.reset();
}

void TransactionView::remove_if_stored(std::size_t key) {
  const Slot& slot = *slots_[key];
  const bool is_stored = slot.staged != 0 ? !staged_[slot.staged - 1].removes : slot.record && !slot.record->tombstone;
  if (is_stored) remove(key);
}

TransactionView::Staged& TransactionView::stage(std::size_t key, Write write, std::size_t bytes) {
  Slot& slot = *slots_[key];
  if (slot.staged == 0) {
    if (staged_.empty()) staged_.reserve(slots_.size());  // an Entry points into them, also into a short string
    staged_.emplace_back().slot = &slot;
    slot.staged = static_cast<std::uint32_t>(staged_.size());
  }
  Staged& staged = staged_[slot.staged - 1];
  staged.replaces = staged.replaces || write == Write::replacement;
  staged_bytes_ += bytes - std::exchange(staged.bytes, bytes);
  return staged;
}

void TransactionView::commit() {
  for (Staged& staged : staged_) commit(staged);
  committed_bytes_ += staged_bytes_;
  roll_back();
}

void TransactionView::commit(Staged& staged) {
  ARMAZEM_ASSERT(changes_ != nullptr);
  Slot& slot = *staged.slot;
  const bool was_live = slot.record && slot.record->live_at(now_ms_);
  const std::optional<Expiry> before = expiry_of(slot.record);
  const std::optional<Tick> unread = std::exchange(slot.unread_up_to, std::nullopt);
  const Effect effect = unread ? Effect::created_or_replaced
                               : effect_of(staged.removes ? Mutation::Kind::remove : Mutation::Kind::put, was_live);
  Record& written = slot.record ? *slot.record : slot.record.emplace();
  const Tick tick = std::max(transaction_->not_before, unread.value_or(written.version.tick()).next());
  written.version = Version::make(tick, stamps::op_for(transaction_->op, staged.replaces, tick));
  transaction_->newest = std::max(transaction_->newest, tick);
  written.history.push({written.version, effect});
  written.tombstone = staged.removes;
  written.expires_at_ms = staged.expires_at_ms;
  if (staged.value) {
    written.value = std::move(*staged.value);
    slot.borrowed = nullptr;
  }
  slot.has_value = slot.changed = slot.changed_by_transaction = true;
  log_write(*changes_, slot, effect, before);
}

void TransactionView::roll_back() noexcept {
  for (const Staged& staged : staged_) staged.slot->staged = 0;
  staged_.clear();
  staged_bytes_ = 0;
}

std::optional<Expiry> expiry_of(const std::optional<Record>& record) noexcept {
  if (!record || !record->expires_at_ms) return std::nullopt;
  return Expiry{record->version, *record->expires_at_ms};
}

void log_write(ChangeSink& changes, const Slot& slot, Effect effect, const std::optional<Expiry>& before) {
  const std::string& key = slot.key->text();
  if (Key::is_internal(key)) return;
  if (effect != Effect::nothing_to_delete) {
    changes.add_change(key, *slot.record, slot.bytes());
  } else if (before) {
    changes.add_expiry(key, before->version, before->at_ms);
  }
}

}  // namespace armazem
