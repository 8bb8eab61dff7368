#include "adapters/postgres/flushed_rows.h"

#include <algorithm>
#include <utility>

namespace armazem {

bool FlushedRows::decide(WriteStep& step, ApplyGuard guard, BatchResult& result) {
  for (Slot& slot : step.slots()) apply_flushes(slot);
  if (!step.decide(guard, *this, changes_, result)) return false;
  // This comes last, so that no transaction rolls it back.
  for (const std::string& head : buried_heads_) step.workspace().drop_collection(head);
  return true;
}

void FlushedRows::load_record(Slot& slot) {
  stored_.load_record(slot);
  apply_flushes(slot);
}

void FlushedRows::apply_flushes(Slot& slot) {
  if (slot.state != Slot::State::loaded) return;
  if (slot.of_transaction && !slot.changed && flushes_.holds(slot.key->text())) {
    slot.state = Slot::State::locked;
    return;
  }
  if (!slot.record) return;
  Record& record = *slot.record;
  const std::optional<Tick> flushed_at = flushes_.doom_of(slot.key->text(), record);
  if (!flushed_at) return;
  const std::optional<Expiry> expiry = unannounced_expiry_of(slot);
  if (record.value.form == ValueForm::paged) buried_heads_.push_back(std::move(record.value.bytes));
  record = tombstone_of_flushed(record, *flushed_at);
  slot.has_value = slot.changed = slot.changed_by_transaction = true;  // The last one makes the cache learn of it.
  const Effect effect = record.history.entries().back().effect;
  log_expiry(changes_, slot, effect, expiry);
  log_write(changes_, slot, effect);
}

std::vector<std::size_t> doomed_writes(const RunningFlushes& flushes, const Batch& batch, std::span<const Slot> slots) {
  std::vector<std::size_t> doomed;
  if (flushes.empty()) return doomed;
  for (const Slot& slot : slots) {
    if (!slot.changed || !slot.record || !flushes.doom_of(slot.key->text(), *slot.record)) continue;
    const auto restores_it = [&slot](const Mutation& mutation) {
      return mutation.restores && mutation.key == *slot.key;
    };
    if (slot.changed_by_transaction || std::ranges::any_of(batch.mutations, restores_it)) doomed.push_back(slot.index);
  }
  return doomed;
}

}  // namespace armazem
