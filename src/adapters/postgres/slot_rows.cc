#include "adapters/postgres/slot_rows.h"

#include <algorithm>

#include "core/sweep.h"

namespace armazem {
namespace {

// `rows` as sql::lock_rows returns them. `keys` are those that exist, if locked rows were skipped.
Result<void> load_rows(std::span<Slot> slots, const PgResult& rows, const PgResult* keys) {
  int row = 0;
  int key_row = 0;
  for (Slot& slot : slots) {
    const bool exists = row < rows.rows() && rows.bytes(row, RecordColumn::key) == slot.key->text();
    const bool found = keys != nullptr && key_row < keys->rows() && keys->bytes(key_row, 0) == slot.key->text();
    if (found) ++key_row;
    slot.is_stored = exists || found;
    slot.state = found && !exists ? Slot::State::locked : Slot::State::loaded;
    if (!exists) continue;
    slot.is_expiry_announced = is_expiry_announced(rows, row, RecordColumn::others);
    Result<Record> stored = decode_record(rows, row++);
    if (stored) slot.record = std::move(*stored);
    else slot.state = Slot::State::damaged;
  }
  // Rows come in the order of the keys, so each was met; otherwise the server does not sort bytewise.
  if (row != rows.rows()) return fail(ErrorCode::internal, "the database's rows do not match the keys asked for");
  return {};
}

// `rows` as sql::get_rows_within returns them for `wanted`. A row that was not there to be locked does not count.
void load_values(std::span<Slot* const> wanted, const PgResult& rows) {
  for (int row = 0; row < rows.rows(); ++row) {
    const std::uint64_t number = rows.integer(row, RecordColumn::others);
    if (number == 0 || number > wanted.size() || rows.is_null(row, RecordColumn::value)) continue;
    Slot& slot = *wanted[number - 1];
    if (!slot.record) continue;
    slot.record->value.bytes = rows.bytes(row, RecordColumn::value);
    slot.has_value = true;
  }
}

void gather_page(const PageSlot& page, std::uint64_t now_ms, RowWrites& writes) {
  if (!page.changed && page.fate == PageSlot::Fate::stays) return;
  const Key key = page.name.key();
  const auto place = page.fate == PageSlot::Fate::dropped ? std::optional(place_of_dropped_page(now_ms)) : std::nullopt;
  if (page.fate == PageSlot::Fate::removed) {
    if (!page.is_new) writes.remove(key.text());
  } else if (page.is_new) {
    writes.insert(key.text(), record_of_page(page, now_ms), page.bytes, place);
  } else if (page.changed) {
    writes.update(key.text(), record_of_page(page, now_ms), page.bytes, place);
  } else {
    writes.move(key.text(), place);
  }
}

}  // namespace

Result<void> DeclaredRows::load_into(WriteStep& step) const {
  Result<void> loaded = load_rows(step.slots(), *rows, all_keys);
  if (loaded && values != nullptr) load_values(slots_with_values(step), *values);
  for (const std::size_t index : withheld) step.slots()[index].state = Slot::State::locked;
  return loaded;
}

std::vector<Slot*> slots_with_values(const WriteStep& step) {
  std::vector<Slot*> wanted;
  for (const auto& [slot, with_value] : step.loads()) {
    if (with_value) wanted.push_back(slot);
  }
  return wanted;
}

void gather_rows(WriteStep& step, std::uint64_t now_ms, RowWrites& writes) {
  std::vector<const Slot*> slots;
  step.workspace().for_each_slot([&slots](const Slot& slot) { slots.push_back(&slot); });
  if (step.workspace().has_opened_keys()) {
    std::ranges::sort(slots, [](const Slot* a, const Slot* b) { return *a->key < *b->key; });
  }
  for (const Slot* const slot : slots) {
    const std::string& key = slot->key->text();
    if (slot->changed && slot->is_stored) {
      writes.update(key, *slot->record, slot->bytes(), place_of(key, *slot->record));
    } else if (slot->changed) {
      writes.insert(key, *slot->record, slot->bytes(), place_of(key, *slot->record));
    } else if (!slot->is_stored && slot->state == Slot::State::loaded && slot->of_transaction && step.spans_keys()) {
      writes.hold_absent(key);
    }
  }
  step.workspace().for_each_page([&](const PageSlot& page) { gather_page(page, now_ms, writes); });
}

}  // namespace armazem
