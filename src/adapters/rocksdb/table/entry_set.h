// The entries of the table, and a hash set of them whose misses of the processor's cache can overlap.
//
// Thread rule: that of the shard which has the set, except for `prefetch_slot`.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/log/operations.h"

namespace armazem::rocks {

// The keys of different spaces have nothing to do with each other.
enum class KeySpace : std::uint8_t { records, index, meta };

[[nodiscard]] constexpr KeySpace space_of(OperationKind kind) noexcept {
  if (kind == OperationKind::place || kind == OperationKind::unplace) return KeySpace::index;
  return kind == OperationKind::meta ? KeySpace::meta : KeySpace::records;
}

// The last operation on a key. The key and the value follow it in the same allocation.
struct TableEntry {
  [[nodiscard]] static TableEntry* make(std::string_view key, std::size_t room);
  static void destroy(TableEntry* entry) noexcept;

  [[nodiscard]] std::string_view key() const noexcept { return {text(), key_bytes}; }
  [[nodiscard]] std::string_view value() const noexcept { return {text() + key_bytes, value_bytes}; }
  // It must fit the room.
  void set(const Operation& operation, std::uint64_t of_position) noexcept;
  // It includes its share of the set's slots.
  [[nodiscard]] std::size_t memory() const noexcept { return 2 * sizeof(TableEntry) + key_bytes + room; }

  std::uint64_t position = 0;  // No later batch has written it.
  std::uint32_t value_bytes = 0;
  std::uint32_t room = 0;
  std::uint32_t hash = 0;
  std::uint32_t listed_at = 0;  // It is the index in its list of dirty entries.
  std::uint16_t key_bytes = 0;
  std::uint16_t readers = 0;  // These use it without the lock.
  OperationKind kind = OperationKind::record;
  std::uint8_t shard = 0;
  bool is_dirty : 1 = false;  // RocksDB lacks it.
  bool is_in_set : 1 = false;
  bool is_written : 1 = false;  // It comes from the writer, and not from the disk.
  bool was_used : 1 = false;  // The search for an entry to evict passes it once.
  bool is_used_in_parts : 1 = false;  // So it may stay when it is clean, although it is large.

 private:
  [[nodiscard]] const char* text() const noexcept { return reinterpret_cast<const char*>(this + 1); }
  [[nodiscard]] char* text() noexcept { return reinterpret_cast<char*>(this + 1); }
};

// It uses linear probing, and does not own the entries.
class EntrySet {
 public:
  struct Slot {
    std::uint32_t hash = 0;
    TableEntry* entry = nullptr;
  };

  EntrySet() { grow(); }

  // Returns the key's slot, or the free one in which it belongs.
  [[nodiscard]] Slot& slot_of(std::uint32_t hash, KeySpace space, std::string_view key) noexcept {
    for (std::size_t at = hash;; ++at) {
      Slot& slot = slots_[at & (slots_.size() - 1)];
      if (slot.entry == nullptr) return slot;
      if (slot.hash == hash && slot.entry->key() == key && space_of(slot.entry->kind) == space) return slot;
    }
  }
  // Puts the entry in its slot, in place of any other. That ends all references to slots.
  void fill(Slot& slot, TableEntry& entry);
  void erase(TableEntry& entry) noexcept;

  // Each call returns another slot's entry or null, until it has been at all of them.
  [[nodiscard]] TableEntry* next_in_turn() noexcept;
  [[nodiscard]] const std::vector<Slot>& slots() const noexcept { return slots_; }

  void prefetch_slot(std::uint32_t hash) const noexcept {
    const std::size_t offset = (hash & mask_.load(std::memory_order_relaxed)) * sizeof(Slot);
    // NOLINTNEXTLINE(performance-no-int-to-ptr): The address may be outdated, so it must not be a pointer before.
    __builtin_prefetch(reinterpret_cast<const void*>(address_.load(std::memory_order_relaxed) + offset));
  }
  void prefetch_entry(std::uint32_t hash) const noexcept;

 private:
  void grow();

  std::vector<Slot> slots_;  // Their number is a power of two.
  std::size_t count_ = 0;
  std::size_t hand_ = 0;
  // These describe `slots_` for `prefetch_slot`, which needs no lock.
  std::atomic<std::uintptr_t> address_{0};
  std::atomic<std::size_t> mask_{0};
};

}  // namespace armazem::rocks
