#include "adapters/rocksdb/table/record_table.h"

#include <algorithm>
#include <utility>

#include "core/assert.h"
#include "core/head.h"

namespace armazem::rocks {
namespace {

TablePart part_of(const Operation& operation) noexcept {
  if (space_of(operation.kind) != KeySpace::records) return TablePart::index;
  return operation.key.starts_with(page_key_prefix) ? TablePart::pages : TablePart::keys;
}

bool is_large(const TableEntry& entry) noexcept { return entry.value_bytes > small_value_bytes_max; }

// A value that has become much smaller gives its memory back.
bool suits(const TableEntry& entry, std::size_t value_bytes) noexcept {
  constexpr std::size_t unused_bytes_max = 128;
  return value_bytes <= entry.room && entry.room <= 2 * value_bytes + unused_bytes_max;
}

// A value that has grown will probably grow again.
std::size_t room_after(const TableEntry* old, std::size_t value_bytes) noexcept {
  const bool has_grown = old != nullptr && old->kind == OperationKind::record && value_bytes > old->room;
  return has_grown ? value_bytes + value_bytes / 8 : value_bytes;
}

}  // namespace

RecordTable::~RecordTable() {
  for (const TablePart part : all_parts) {
    for (TableEntry* const entry : frozen(part)) {
      if (!entry->is_in_set) TableEntry::destroy(entry);
    }
  }
  for (const Shard& shard : shards_) {
    for (const EntrySet::Slot& slot : shard.entries.slots()) {
      if (slot.entry != nullptr) TableEntry::destroy(slot.entry);
    }
  }
}

// ---- reading

RecordTable::Reading::~Reading() {
  const MutexLock lock(shard.mutex);
  --entry.readers;
  destroy_if_unused(entry);
}

// A later batch's entry is either still here, or has raised `evicted_position`.
bool RecordTable::offer(std::string_view key, std::optional<Operation> stored, std::uint64_t position,
                        bool is_used_in_parts) {
  const Hashed hashed = hash_of(KeySpace::records, key);
  Shard& shard = shards_[hashed.shard];
  MutexLock lock(shard.mutex);
  EntrySet::Slot& slot = shard.entries.slot_of(hashed.hash, KeySpace::records, key);
  if (slot.entry != nullptr) return slot.entry->position <= position;
  if (shard.evicted_position > position) return false;
  const std::size_t bytes_max = std::max(small_value_bytes_max, is_used_in_parts ? large_bytes_max() : 0);
  if (!stored || stored->value_bytes() > bytes_max) return true;
  TableEntry& entry = *TableEntry::make(key, stored->value_bytes());
  entry.hash = hashed.hash;
  entry.shard = hashed.shard;
  entry.set(*stored, shard.evicted_position);
  shard.entries.fill(slot, entry);
  count_as_clean(shard, entry);
  evict(shard);
  lock.unlock();
  evict_large();
  return true;
}

std::shared_ptr<const void> RecordTable::lend(std::shared_ptr<RecordTable> table, const Held& held) {
  constexpr std::uint16_t lending_readers_max = 30'000;
  struct Loan {
    Loan(std::shared_ptr<RecordTable> of, TableEntry& entry) noexcept
        : owner(std::move(of)), reading{owner->shards_[entry.shard], entry} {}
    std::shared_ptr<RecordTable> owner;
    Reading reading;
  };
  TableEntry& entry = *held.entry;
  const MutexLock lock(table->shards_[entry.shard].mutex);
  if (entry.readers >= lending_readers_max) return nullptr;
  ++entry.readers;
  entry.is_used_in_parts = true;
  return std::make_shared<Loan>(std::move(table), entry);
}

void RecordTable::trust(std::string_view key) {
  const Hashed hashed = hash_of(KeySpace::records, key);
  Shard& shard = shards_[hashed.shard];
  const MutexLock lock(shard.mutex);
  TableEntry* const entry = shard.entries.slot_of(hashed.hash, KeySpace::records, key).entry;
  if (entry != nullptr) entry->is_written = true;
}

void RecordTable::prefetch(std::span<const std::string_view> keys) {
  std::array<Hashed, prefetched_keys_max>
      hashes;  // NOLINT(cppcoreguidelines-pro-type-member-init): Only the first are used.
  const std::size_t count = std::min(keys.size(), hashes.size());
  if (count < 2) return;
  for (std::size_t i = 0; i < count; ++i) hashes[i] = hash_of(KeySpace::records, keys[i]);
  prefetch_entries(std::span(hashes).first(count));
}

void RecordTable::prefetch_entries(std::span<const Hashed> keys) {
  for (const Hashed key : keys) shards_[key.shard].entries.prefetch_slot(key.hash);
  for (const Hashed key : keys) {
    const Shard& shard = shards_[key.shard];
    const MutexLock lock(shard.mutex);
    shard.entries.prefetch_entry(key.hash);
  }
}

// ---- writing

void RecordTable::apply(std::span<const Operation> operations, std::uint64_t position) {
  std::array<Hashed, prefetched_keys_max>
      hashes;  // NOLINT(cppcoreguidelines-pro-type-member-init): Only the first are used.
  for (std::size_t i = 0; i < operations.size(); ++i)
    hashes[i] = hash_of(space_of(operations[i].kind), operations[i].key);
  if (operations.size() > 1) prefetch_entries(std::span(hashes).first(operations.size()));
  std::array<Growth, all_parts.size()> growths{};
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const auto part = static_cast<std::size_t>(part_of(operations[i]));
    write(operations[i], hashes[i], position, lists_[part], growths[part]);
  }
  for (std::size_t part = 0; part < growths.size(); ++part) {
    if (growths[part].bytes == 0 && growths[part].count == 0) continue;
    lists_[part].bytes += growths[part].bytes;
    lists_[part].count += growths[part].count;
    // An entry that shrinks may have been counted before the last checkpoint.
    changed_bytes_[part] = static_cast<std::size_t>(
        std::max<std::ptrdiff_t>(0, static_cast<std::ptrdiff_t>(changed_bytes_[part] + growths[part].bytes)));
  }
  evict_large();
}

void RecordTable::write(const Operation& operation, Hashed hashed, std::uint64_t position, DirtyList& list,
                        Growth& growth) {
  Shard& shard = shards_[hashed.shard];
  const MutexLock lock(shard.mutex);
  EntrySet::Slot& slot = shard.entries.slot_of(hashed.hash, space_of(operation.kind), operation.key);
  TableEntry* const old = slot.entry;
  const bool is_frozen = old != nullptr && old->is_dirty && old->position <= list.frozen_position;
  const bool is_listed = old != nullptr && old->is_dirty && !is_frozen;
  const bool is_reused = old != nullptr && !is_frozen && old->readers == 0 && suits(*old, operation.value_bytes());
  if (is_reused && is_listed) return old->set(operation, position);

  TableEntry& entry = is_reused ? *old : *TableEntry::make(operation.key, room_after(old, operation.value_bytes()));
  if (old != nullptr && !old->is_dirty) stop_counting_as_clean(shard, *old);
  if (is_listed) {
    growth.bytes -= old->memory();
    old->is_dirty = false;
    entry.listed_at = old->listed_at;
    list.growing[entry.listed_at] = &entry;
  } else {
    ++growth.count;
    entry.listed_at = static_cast<std::uint32_t>(list.growing.size());
    list.growing.push_back(&entry);
  }
  growth.bytes += entry.memory();
  entry.set(operation, position);
  entry.is_dirty = entry.is_written = true;
  entry.was_used = old != nullptr;
  if (is_reused) return;
  entry.hash = hashed.hash;
  entry.shard = hashed.shard;
  shard.entries.fill(slot, entry);
  if (old != nullptr) destroy_if_unused(*old);
  evict(shard);
}

void RecordTable::freeze(TablePart part, std::uint64_t position) {
  DirtyList& list = list_of(part);
  ARMAZEM_ASSERT(list.frozen.empty());
  list.frozen.swap(list.growing);
  list.frozen_position = position;
}

std::span<TableEntry* const> RecordTable::frozen(TablePart part) const noexcept {
  const DirtyList& list = list_of(part);
  return std::span(list.frozen).subspan(list.released);
}

void RecordTable::release(TablePart part, std::size_t count) {
  DirtyList& list = list_of(part);
  std::size_t bytes = 0;
  for (TableEntry* const entry : frozen(part).first(count)) bytes += entry->memory();
  list.bytes -= bytes;
  list.count -= count;
  for (TableEntry* const entry : frozen(part).first(count)) {
    Shard& shard = shards_[entry->shard];
    const MutexLock lock(shard.mutex);
    entry->is_dirty = false;
    if (!entry->is_in_set) {
      destroy_if_unused(*entry);
      continue;
    }
    count_as_clean(shard, *entry);
    const bool has_value = entry->kind == OperationKind::record || entry->kind == OperationKind::tombstone;
    const bool may_stay = !is_large(*entry) || (entry->is_used_in_parts && entry->memory() <= large_bytes_max());
    if (!has_value || !may_stay) remove(shard, *entry);
    evict(shard);
  }
  evict_large();
  list.released += count;
  if (list.released < list.frozen.size()) return;
  list.frozen.clear();
  list.released = 0;
}

void RecordTable::for_each_dirty(const std::function<void(const TableEntry&)>& use) {
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const EntrySet::Slot& slot : shard.entries.slots()) {
      if (slot.entry != nullptr && slot.entry->is_dirty) use(*slot.entry);
    }
  }
}

// ---- evicting

// Clean entries always get an eighth of the bound. With less, the search would mostly meet dirty ones.
void RecordTable::evict(Shard& shard) {
  const std::size_t left = sizes_.bytes_max - std::min(sizes_.bytes_max, dirty_bytes() + large_bytes_);
  const std::size_t bound = clean_bytes_max_.load(std::memory_order_relaxed);
  const std::size_t clean_bytes_max = std::min(std::max(left, sizes_.bytes_max / 8), bound) >> shard_bits;
  while (shard.clean_bytes > clean_bytes_max) {
    TableEntry* const entry = shard.entries.next_in_turn();
    if (entry == nullptr || entry->is_dirty || is_large(*entry)) continue;
    if (entry->was_used) {
      entry->was_used = false;
    } else {
      remove(shard, *entry);
    }
  }
}

// One such entry may exceed the share of a shard, so the shards give them up in turn.
void RecordTable::evict_large() {
  while (large_bytes_ > 0 && large_bytes_ > large_bytes_max()) {
    Shard& shard = shards_[next_large_shard_++ % shards_.size()];
    const MutexLock lock(shard.mutex);
    if (!shard.large.empty()) remove(shard, *shard.large.front());
  }
}

std::size_t RecordTable::large_bytes_max() const noexcept {
  const std::size_t left = sizes_.bytes_max - std::min(sizes_.bytes_max, dirty_bytes());
  return std::min({sizes_.bytes_max / 4, left, clean_bytes_max_.load(std::memory_order_relaxed) / 4});
}

void RecordTable::count_as_clean(Shard& shard, TableEntry& entry) {
  if (is_large(entry)) {
    shard.large.push_back(&entry);
    large_bytes_ += entry.memory();
  } else {
    shard.clean_bytes += entry.memory();
  }
}

void RecordTable::stop_counting_as_clean(Shard& shard, TableEntry& entry) {
  if (is_large(entry)) {
    std::erase(shard.large, &entry);
    large_bytes_ -= entry.memory();
  } else {
    shard.clean_bytes -= entry.memory();
  }
}

void RecordTable::remove(Shard& shard, TableEntry& entry) {
  stop_counting_as_clean(shard, entry);
  shard.evicted_position = std::max(shard.evicted_position, entry.position);
  shard.entries.erase(entry);
  destroy_if_unused(entry);
}

void RecordTable::destroy_if_unused(TableEntry& entry) noexcept {
  if (!entry.is_in_set && !entry.is_dirty && entry.readers == 0) TableEntry::destroy(&entry);
}

// ---- sizes

bool RecordTable::has_changed_much() const noexcept {
  const auto [keys, pages, index] = changed_bytes_;
  return keys + index >= sizes_.key_bytes || pages >= sizes_.page_bytes;
}

bool RecordTable::is_full() const noexcept {
  const std::size_t pages = list_of(TablePart::pages).bytes;
  const std::size_t others = list_of(TablePart::keys).bytes + list_of(TablePart::index).bytes;
  return others > 2 * sizes_.key_bytes || pages > 2 * sizes_.page_bytes || pages + others > sizes_.bytes_max;
}

std::size_t RecordTable::dirty_bytes() const noexcept {
  std::size_t sum = 0;
  for (const DirtyList& list : lists_) sum += list.bytes.load(std::memory_order_relaxed);
  return sum;
}

std::size_t RecordTable::bytes() const {
  std::size_t sum = dirty_bytes() + large_bytes_;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    sum += shard.clean_bytes;
  }
  return sum;
}

}  // namespace armazem::rocks
