#include "adapters/rocksdb/write/footprint_meter.h"

#include <algorithm>
#include <utility>

#include "collections/any_shape.h"
#include "core/stamps.h"

namespace armazem::rocks {

FootprintMeter::KeyState FootprintMeter::state_of(const Slot& slot, const Record& record, std::string_view bytes) {
  if (record.tombstone) return {record.version};
  const Value& value = record.value;
  const ValueOutline outline{.shape = shape_of(value.content_type),
                             .members = count_of_members(bytes, value.content_type, value.form).value_or(0),
                             .expires = record.expires_at_ms.has_value(),
                             .is_edit = stamps::is_edit(record.version.op())};
  return {record.version, outline, slot.key->text().size() + bytes.size()};
}

FootprintMeter::KeyState& FootprintMeter::known_state(const Slot& slot) {
  if (slot.index >= keys_.size()) keys_.resize(slot.index + 1);
  return keys_[slot.index];
}

void FootprintMeter::note_stored(const Slot& slot, const Record& record, std::string_view bytes) {
  known_state(slot) = state_of(slot, record, bytes);
}

std::optional<Footprint> FootprintMeter::measure(Workspace& workspace) {
  Footprint footprint;
  bool has_changed = false;
  workspace.for_each_slot([&](const Slot& slot) {
    if (!slot.changed || !slot.record || slot.record->version == known_state(slot).version) return;
    has_changed = true;
    const KeyState after = state_of(slot, *slot.record, slot.bytes());
    const KeyState before = std::exchange(known_state(slot), after);
    footprint.add_bytes(before.bytes, after.bytes);
    if (!Key::is_internal(slot.key->text())) footprint.add_key(before.outline, after.outline);
  });
  if (!has_changed) return std::nullopt;  // A page only changes with its head.
  workspace.for_each_page([&](const PageSlot& page) {
    if (page.fate == PageSlot::Fate::dropped) return;  // The sweep counts it.
    const bool stays = page.fate == PageSlot::Fate::stays;
    const std::size_t bytes = stays ? page.bytes.size() : 0;
    if (!page.changed && stays) return;
    // A page stays changed for the rest of the step. Later transactions answer only for the difference in its size.
    const PageState before = std::exchange(pages_[page.name], {bytes, true});
    const std::size_t counted = before.has_changed ? std::min(before.bytes, bytes) : 0;
    footprint.add_bytes(before.bytes - counted, bytes - counted);
  });
  return footprint;
}

}  // namespace armazem::rocks
