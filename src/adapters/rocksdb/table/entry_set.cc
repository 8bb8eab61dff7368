#include "adapters/rocksdb/table/entry_set.h"

#include <algorithm>
#include <limits>
#include <new>
#include <utility>

#include "adapters/rocksdb/log/edits.h"
#include "core/assert.h"

namespace armazem::rocks {

static_assert(sizeof(TableEntry) == 32);

// The allocator's sizes have this step, so the rest is free.
TableEntry* TableEntry::make(std::string_view key, std::size_t room) {
  constexpr std::size_t step = 16;
  const std::size_t bytes = (sizeof(TableEntry) + key.size() + room + step - 1) / step * step;
  ARMAZEM_ASSERT(key.size() <= std::numeric_limits<std::uint16_t>::max());
  ARMAZEM_ASSERT(bytes <= std::numeric_limits<std::uint32_t>::max());
  auto* const entry = ::new (::operator new(bytes)) TableEntry;
  entry->room = static_cast<std::uint32_t>(bytes - sizeof(TableEntry) - key.size());
  entry->key_bytes = static_cast<std::uint16_t>(key.size());
  key.copy(entry->text(), key.size());
  return entry;
}

void TableEntry::destroy(TableEntry* entry) noexcept {
  ::operator delete(entry, sizeof(TableEntry) + entry->key_bytes + entry->room);
}

void TableEntry::set(const Operation& operation, std::uint64_t of_position) noexcept {
  char* const first = text() + key_bytes;
  position = of_position;
  kind = operation.kind;
  is_used_in_parts = !operation.edit.empty();
  const std::size_t base_bytes = std::exchange(value_bytes, static_cast<std::uint32_t>(operation.value_bytes()));
  if (is_used_in_parts && apply_edit_in_place({first, value_bytes}, base_bytes, operation.edit)) return;
  operation.rest.copy(first + operation.head.copy(first, operation.head.size()), operation.rest.size());
}

void EntrySet::fill(Slot& slot, TableEntry& entry) {
  TableEntry* const old = slot.entry;
  slot = {entry.hash, &entry};
  entry.is_in_set = true;
  if (old != nullptr) {
    old->is_in_set = false;
  } else if (++count_ > slots_.size() / 4 * 3) {
    grow();
  }
}

// Later entries move up, so that no search ends at the gap.
void EntrySet::erase(TableEntry& entry) noexcept {
  const std::size_t mask = slots_.size() - 1;
  std::size_t gap = entry.hash & mask;
  while (slots_[gap].entry != &entry) gap = (gap + 1) & mask;
  for (std::size_t at = (gap + 1) & mask; slots_[at].entry != nullptr; at = (at + 1) & mask) {
    if (((at - slots_[at].hash) & mask) >= ((at - gap) & mask)) slots_[std::exchange(gap, at)] = slots_[at];
  }
  slots_[gap] = {};
  entry.is_in_set = false;
  --count_;
}

// Evicting neighbours would leave one part of the slots empty, and the rest too full for probing.
TableEntry* EntrySet::next_in_turn() noexcept {
  constexpr std::size_t odd_stride = 0x9E37'79B1;
  hand_ += odd_stride;
  return slots_[hand_ & (slots_.size() - 1)].entry;
}

void EntrySet::prefetch_entry(std::uint32_t hash) const noexcept {
  constexpr std::size_t cache_line_bytes = 64;
  constexpr std::size_t lines = 4;  // They hold a short key with a value of 100 bytes.
  for (std::size_t at = hash;; ++at) {
    const Slot& slot = slots_[at & (slots_.size() - 1)];
    if (slot.entry == nullptr) return;
    if (slot.hash != hash) continue;
    const auto first = reinterpret_cast<std::uintptr_t>(slot.entry);
    for (std::size_t line = 0; line < lines; ++line) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): The address may lie behind the entry.
      __builtin_prefetch(reinterpret_cast<const void*>(first + line * cache_line_bytes));
    }
    return;
  }
}

void EntrySet::grow() {
  constexpr std::size_t slots_min = 16;
  const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(std::max(2 * slots_.size(), slots_min)));
  const std::size_t mask = slots_.size() - 1;
  for (const Slot& slot : old) {
    if (slot.entry == nullptr) continue;
    std::size_t at = slot.hash & mask;
    while (slots_[at].entry != nullptr) at = (at + 1) & mask;
    slots_[at] = slot;
  }
  address_.store(reinterpret_cast<std::uintptr_t>(slots_.data()), std::memory_order_relaxed);
  mask_.store(mask, std::memory_order_relaxed);
}

}  // namespace armazem::rocks
