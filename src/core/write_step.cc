#include "core/write_step.h"

#include <algorithm>
#include <bit>
#include <unordered_set>
#include <utility>

#include "core/assert.h"
#include "core/mutation_receipt.h"
#include "core/page.h"
#include "core/stamps.h"

namespace armazem {
namespace {

struct KeyUse {
  const Key* key;
  std::size_t index;  // in WriteStep::uses_
};

// A long MULTI names the same keys again and again, and a slot is much larger than a name.
constexpr std::size_t uncounted_keys_max = 16'384;

// Why the transaction cannot run, or `done`.
Ending obstacle_of(const Transaction& transaction, std::span<Slot* const> slots) noexcept {
  Ending ending = Ending::done;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const Slot& slot = *slots[i];
    if (slot.state == Slot::State::damaged) return Ending::damaged;
    if (slot.state == Slot::State::locked) return Ending::locked;
    const bool lacks_value =
        transaction.keys[i].with_value && slot.record && !slot.record->tombstone && !slot.has_value;
    if (slot.state == Slot::State::not_loaded || lacks_value) ending = Ending::postponed;
  }
  return transaction.is_large ? Ending::done : ending;  // A large one loads the rest itself.
}

// Returns about the time that the store took to read values that nobody wanted. Each slot counts once.
std::chrono::nanoseconds take_time_of_unwanted(std::span<Slot* const> slots) noexcept {
  std::size_t bytes = 0;
  for (Slot* const slot : slots) bytes += std::exchange(slot->unwanted_bytes, 0);
  return std::chrono::nanoseconds(bytes);  // A fast disk reads a gigabyte in a second.
}

}  // namespace

std::size_t count_different(std::span<const Key* const> keys) {
  std::unordered_set<std::string_view, TextHash> seen(keys.size());
  for (const Key* const key : keys) seen.insert(key->text());
  return seen.size();
}

std::vector<std::uint32_t> step_order(const Batch& batch) {
  std::vector<std::uint32_t> order = batch_order(batch.mutations);
  for (const bool is_last : {false, true}) {
    for (std::size_t i = 0; i < batch.transactions.size(); ++i) {
      if (batch.transactions[i]->goes_last == is_last)
        order.push_back(static_cast<std::uint32_t>(batch.mutations.size() + i));
    }
  }
  return order;
}

WriteStep::WriteStep(const Batch& batch, std::span<const std::uint32_t> items, const SeededHash* hash,
                     std::span<const Key> expected)
    : batch_(batch), items_(items) {
  std::vector<const Key*> keys;
  keys.reserve(items.size());
  for (const std::uint32_t item : items) {
    if (item < batch.mutations.size()) {
      const Mutation& mutation = batch.mutations[item];
      keys.push_back(&mutation.key);
      if (mutation.keeps_receipt) receipt_keys_.push_back(receipt_key_of(mutation.key, mutation.version.op()));
      ++mutations_;
      continue;
    }
    spans_keys_ = spans_keys_ || transaction_of(item).keys.size() > 1;
    for (const DeclaredKey& declared : transaction_of(item).keys) {
      __builtin_prefetch(declared.key.text().data());  // Another core has written it.
      keys.push_back(&declared.key);
    }
  }
  for (const Key& key : expected) keys.push_back(&key);
  for (const Key& key : receipt_keys_) keys.push_back(&key);
  slots_.reserve(keys.size() > uncounted_keys_max ? count_different(keys) : keys.size());  // Pointers must stay valid.
  uses_.resize(keys.size());
  hash != nullptr&& has_transactions() ? make_hashed_slots(keys, *hash) : make_sorted_slots(keys);
  for (Slot* const slot : std::span(uses_).first(mutations_)) slot->of_mutation = slot->wants_record = true;
  for (Slot* const slot : std::span(uses_).last(receipt_keys_.size())) slot->of_mutation = slot->wants_record = true;
  for (std::size_t i = 0; i < slots_.size(); ++i) slots_[i].index = static_cast<std::uint32_t>(i);
  plan_loads(expected.size());
}

void WriteStep::make_sorted_slots(std::span<const Key* const> keys) {
  std::vector<KeyUse> by_key;
  by_key.reserve(keys.size());
  for (const Key* const key : keys) by_key.push_back({key, by_key.size()});
  // Mutations alone are in key order already.
  if (has_transactions() || !receipt_keys_.empty()) {
    std::ranges::sort(by_key, [](const KeyUse& a, const KeyUse& b) { return *a.key < *b.key; });
  }
  for (const KeyUse& use : by_key) {
    if (slots_.empty() || *slots_.back().key != *use.key) slots_.emplace_back().key = use.key;
    uses_[use.index] = &slots_.back();
  }
}

void WriteStep::make_hashed_slots(std::span<const Key* const> keys, const SeededHash& hash) {
  std::vector<Slot*> table(std::bit_ceil(4 * keys.size()));
  const std::size_t mask = table.size() - 1;
  for (std::size_t use = 0; use < keys.size(); ++use) {
    std::size_t at = hash(keys[use]->text()) & mask;
    while (table[at] != nullptr && *table[at]->key != *keys[use]) at = (at + 1) & mask;
    if (table[at] == nullptr) {
      table[at] = &slots_.emplace_back();
      table[at]->key = keys[use];
    }
    uses_[use] = table[at];
  }
}

void WriteStep::plan_loads(std::size_t expected) {
  loads_.reserve(uses_.size() - mutations_);
  std::size_t use = mutations_;
  for (const std::uint32_t item : items_.subspan(mutations_)) {
    for (const DeclaredKey& declared : transaction_of(item).keys) {
      Slot* const slot = uses_[use++];
      slot->wants_record = slot->wants_record || !declared.is_overwritten;
      const bool first_use = !std::exchange(slot->of_transaction, true);
      const bool first_want = declared.with_value && !std::exchange(slot->wants_value, true);
      if (first_use || first_want) loads_.push_back({slot, first_want});
    }
  }
  for (Slot* const slot : std::span(uses_).subspan(use, expected)) {
    slot->wants_record = true;
    if (!std::exchange(slot->wants_value, true)) loads_.push_back({slot, true});
  }
}

bool WriteStep::decide(ApplyGuard guard, RecordSource& source, ChangeSink& changes, BatchResult& result) {
  workspace_.emplace(slots_, source);
  decide_mutations(guard, changes, result);
  workspace().keep();
  if (has_transactions()) decide_transactions(guard, changes, result);
  return !workspace().is_void();
}

void WriteStep::decide_mutations(ApplyGuard guard, ChangeSink& changes, BatchResult& result) {
  std::size_t next_receipt = uses_.size() - receipt_keys_.size();
  for (std::size_t i = 0; i < mutations_; ++i) {
    const Mutation& mutation = batch_.mutations[items_[i]];
    Slot* const receipt = mutation.keeps_receipt ? uses_[next_receipt++] : nullptr;
    result.outcomes[items_[i]] = decide_mutation(mutation, *uses_[i], receipt, guard, changes);
  }
}

// `receipt` is null if the mutation keeps none.
Outcome WriteStep::decide_mutation(const Mutation& mutation, Slot& slot, Slot* receipt, ApplyGuard guard,
                                   ChangeSink& changes) {
  for (const Slot* const needed : {&slot, receipt}) {
    if (needed == nullptr || needed->state == Slot::State::loaded) continue;
    ARMAZEM_ASSERT(needed->state != Slot::State::not_loaded);
    return {needed->state == Slot::State::damaged ? Verdict::damaged : Verdict::locked, {}, {}, {}, false};
  }
  const std::uint64_t now_ms = guard.now_ms != 0 ? guard.now_ms : mutation.version.ms();
  if (receipt != nullptr) {
    const Version current = slot.record ? slot.record->version : Version();
    if (const std::optional<Outcome> first = outcome_in(receipt->record, current, now_ms)) return *first;
  }
  const std::optional<Expiry> before = unannounced_expiry_of(slot);
  const bool is_head = slot.record && slot.record->value.form == ValueForm::paged;
  const std::string head = is_head ? slot.record->value.bytes : std::string();
  ARMAZEM_ASSERT(mutation.value.form != ValueForm::paged);
  const Applied applied = apply_without_bytes(slot.record, mutation, guard);
  if (!applied.changed) return applied.outcome;
  if (is_head) workspace().drop_collection(head);
  slot.changed = slot.has_value = slot.is_value_replaced = true;
  slot.borrowed.reset();
  if (!slot.record->tombstone) slot.borrowed = mutation.value.bytes;
  log_expiry(changes, slot, applied.outcome.effect, before);
  log_write(changes, slot, applied.outcome.effect);
  if (receipt != nullptr) {
    receipt->record = receipt_of(applied.outcome, now_ms);
    receipt->changed = receipt->has_value = receipt->is_value_replaced = true;
    receipt->is_expiry_announced = false;
  }
  return applied.outcome;
}

// The first transaction has all the memory of the batch, so every batch decides at least one.
void WriteStep::decide_transactions(ApplyGuard guard, ChangeSink& changes, BatchResult& result) {
  const std::uint32_t first = items_[mutations_];
  const std::uint64_t now_ms = guard.now_ms != 0 ? guard.now_ms : transaction_of(first).not_before.ms();
  TransactionView view(workspace(), now_ms, &changes, batch_.page_bytes);
  std::size_t used_bytes = 0;
  std::size_t count = 0;
  const auto read_clock = [this] { return batch_.time != nullptr ? batch_.time->now() : MonotonicTime(); };
  const MonotonicTime begun = read_clock();
  MonotonicTime now = begun;
  std::span<Slot* const> uses = std::span(uses_).subspan(mutations_);
  for (const std::uint32_t item : items_.subspan(mutations_)) {
    Transaction& transaction = transaction_of(item);
    const std::span<Slot* const> own = uses.first(transaction.keys.size());
    uses = uses.subspan(own.size());
    if (!workspace().is_void()) transactions_before_miss_ = count;
    // The keys of a removed range get their tombstones from the store, so others must not see them before that.
    const bool is_full = count++ >= transactions_max_ || used_bytes >= batch_.bytes_max ||
                         now - begun > batch_.time_max || !workspace().removed_ranges().empty();
    Ending ending = is_full ? Ending::postponed : obstacle_of(transaction, own);
    if (ending == Ending::postponed && item == first) ending = Ending::reads_too_much;
    result.endings[item - batch_.mutations.size()] = ending;
    if (ending != Ending::done) continue;
    const std::size_t bytes_max = transaction.is_large ? transaction.large_bytes_max : batch_.bytes_max;
    result.endings[item - batch_.mutations.size()] = view.run(transaction, own, bytes_max);
    used_bytes += view.used_bytes();
    if (observer_) observer_(item);
    const MonotonicTime run_begun = std::exchange(now, read_clock());
    result.run_times[item - batch_.mutations.size()] += now - run_begun + take_time_of_unwanted(own);
  }
  view.log_collections();
}

void WriteStep::name_used_keys(BatchResult& result) {
  if (!batch_.names_used_keys) return;
  workspace().for_each_slot([&result](const Slot& slot) {
    const bool is_only_of_mutations = slot.of_mutation && !slot.of_transaction && !slot.changed_by_transaction;
    if (!is_only_of_mutations && !Key::is_internal(slot.key->text())) result.used_keys.push_back(*slot.key);
  });
}

Ending run_on_snapshot(Transaction& transaction, Snapshot snapshot) {
  ARMAZEM_ASSERT(snapshot.records.size() == transaction.keys.size());
  std::vector<Slot> slots(snapshot.records.size());
  std::vector<Slot*> uses;
  uses.reserve(slots.size());
  for (std::size_t i = 0; i < slots.size(); ++i) {
    slots[i].key = &transaction.keys[i].key;
    slots[i].state = Slot::State::loaded;
    slots[i].has_value = transaction.keys[i].with_value;
    slots[i].record = std::move(snapshot.records[i]);
    uses.push_back(&slots[i]);
  }
  for (const Snapshot::Loan& loan : snapshot.loans) slots[loan.index].borrowed = loan.bytes;
  RecordSource nothing;
  Workspace workspace(slots, nothing);
  TransactionView view(workspace, snapshot.now_ms, nullptr);
  const Ending ending = view.run(transaction, uses, limits::transaction_bytes_max);
  return workspace.is_void() ? Ending::postponed : ending;
}

Ending run_on_source(Transaction& transaction, RecordSource& source, std::uint64_t now_ms, std::size_t bytes_max) {
  Workspace workspace({}, source);
  workspace.begin_transaction(bytes_max + transaction.size_bytes(), transaction.memory);
  std::vector<Slot*> uses;
  uses.reserve(transaction.keys.size());
  for (const DeclaredKey& declared : transaction.keys) uses.push_back(&workspace.open(declared.key));
  if (workspace.is_void()) return Ending::postponed;
  if (workspace.obstacle() == Obstacle::reads_too_much) return Ending::reads_too_much;
  if (workspace.obstacle() != Obstacle::none) return Ending::damaged;
  workspace.count_as_declared();
  const Ending ending = TransactionView(workspace, now_ms, nullptr).run(transaction, uses, bytes_max);
  return workspace.is_void() ? Ending::postponed : ending;
}

Record record_of_page(const PageSlot& page, std::uint64_t now_ms) {
  const Tick tick = Tick::from_ms(now_ms);
  Record record;
  record.value.content_type = "application/octet-stream";
  record.value.form = PageView(page.bytes).is_leaf() ? ValueForm::bytes : ValueForm::paged;
  record.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
  record.history.push({record.version, Effect::created_or_replaced});
  return record;
}

}  // namespace armazem
