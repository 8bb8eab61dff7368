#include "adapters/rocksdb/entry_index.h"

#include <boost/endian/conversion.hpp>
#include <boost/sort/pdqsort/pdqsort.hpp>

#include <algorithm>
#include <cstring>
#include <span>

#include "core/assert.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t first_table_size = 64;
constexpr std::size_t table_growth = 4;  // Readers may still be in an old table, so it stays. This keeps them small.
constexpr std::size_t prefetch_distance = 16;

// An entry while it is sorted. Comparing entries would miss the processor's cache each time, so they are sorted by
// eight bytes of their keys at a time. Only those that agree in these bytes need the next eight.
struct SortItem {
  static constexpr std::size_t chunk_bytes = 8;
  static constexpr std::uint64_t goes_on = chunk_bytes + 1;

  std::uint64_t chunk;  // The bytes are big-endian, and filled up with zeros.
  // The upper half has the bytes that the key has left, but at most `goes_on`. The lower has the complement of the number.
  std::uint64_t tie;

  [[nodiscard]] std::uint32_t number() const noexcept { return ~static_cast<std::uint32_t>(tie); }
  [[nodiscard]] std::uint64_t bytes_left() const noexcept { return tie >> 32U; }
  void take_chunk(std::string_view rest) noexcept {
    std::array<unsigned char, chunk_bytes> bytes{};
    std::memcpy(bytes.data(), rest.data(), std::min(rest.size(), chunk_bytes));
    chunk = boost::endian::load_big_u64(bytes.data());
    tie = std::min<std::uint64_t>(rest.size(), goes_on) << 32U | static_cast<std::uint32_t>(tie);
  }
};

// These items agree in the first `offset` bytes of their keys.
struct SortRange {
  std::span<SortItem> items;
  std::size_t offset;
};

// Sorts by the chunks, and adds the ranges whose order they leave open to `open`.
void sort_by_chunks(SortRange range, std::vector<SortRange>& open) {
  const auto before = [](const SortItem& a, const SortItem& b) {
    return (static_cast<__uint128_t>(a.chunk) << 64U | a.tie) < (static_cast<__uint128_t>(b.chunk) << 64U | b.tie);
  };
  boost::sort::pdqsort_branchless(range.items.data(), range.items.data() + range.items.size(), before);
  for (std::span<SortItem> rest = range.items; !rest.empty();) {
    const SortItem first = rest.front();
    std::size_t equal = 1;
    while (first.bytes_left() == SortItem::goes_on && equal < rest.size() && rest[equal].chunk == first.chunk) ++equal;
    if (equal > 1) open.push_back({rest.first(equal), range.offset + SortItem::chunk_bytes});
    rest = rest.subspan(equal);
  }
}

// `added` is usually much shorter than `old`. So the place of each is found in steps that double.
EntryIndex::Order merged(std::span<const char* const> old, const EntryIndex::Order& added) {
  EntryIndex::Order all;
  all.reserve(old.size() + added.size());
  for (const char* const entry : added) {
    const InternalKey key = InternalKey::of_entry(entry);
    const auto is_before = [&key](const char* other) { return InternalKey::of_entry(other).is_before(key); };
    std::size_t reach = 1;
    while (reach < old.size() && is_before(old[reach])) reach *= 2;
    const auto near = old.subspan(reach / 2, std::min(reach, old.size()) - reach / 2);
    const auto count =
        reach / 2 + static_cast<std::size_t>(std::ranges::partition_point(near, is_before) - near.begin());
    all.insert(all.end(), old.data(), old.data() + count);
    all.push_back(entry);
    old = old.subspan(count);
  }
  all.insert(all.end(), old.begin(), old.end());
  return all;
}

}  // namespace

InternalKey InternalKey::parse(std::string_view bytes) noexcept {
  const auto* const end = reinterpret_cast<const unsigned char*>(bytes.data()) + bytes.size();
  bytes.remove_suffix(tag_bytes);
  return {bytes, boost::endian::load_little_u64(end - tag_bytes)};
}

InternalKey InternalKey::of_entry(const char* entry) noexcept {
  std::size_t size = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*entry++);
    size |= std::size_t{byte & 0x7FU} << shift;
    if (byte < 0x80) return parse({entry, size});
  }
}

// ---- inserting and finding

template <class T>
T* EntryIndex::allocate(std::size_t count) {
  std::size_t bytes = count * sizeof(T) + alignof(T);
  void* memory = allocate_(bytes);
  T* const first = static_cast<T*>(std::align(alignof(T), count * sizeof(T), memory, bytes));
  std::uninitialized_default_construct_n(first, count);
  return first;
}

EntryIndex::HashSlot& EntryIndex::Table::slot_of(std::uint32_t hash) const noexcept {
  for (std::size_t at = hash;; ++at) {
    HashSlot& slot = slots[at & (size - 1)];
    const std::uint64_t content = slot.load(std::memory_order_relaxed);
    if (content == 0 || content >> 32U == hash) return slot;
  }
}

void EntryIndex::insert(const char* entry) {
  const std::uint32_t number = count_.load(std::memory_order_relaxed) + 1;
  ARMAZEM_ASSERT(number != 0);
  const Table* table = table_.load(std::memory_order_relaxed);
  if (table == nullptr || slots_used_ >= table->size / 2) table = grow(table);
  Link*& segment = segments_[segment_of(number)];
  if (segment == nullptr) segment = allocate<Link>(std::max(number, 1U << first_segment_bits));

  const auto hash = static_cast<std::uint32_t>(hash_(InternalKey::of_entry(entry).key));
  __builtin_prefetch(&table->slots[hash & (table->size - 1)]);
  link(number) = {entry, hash, 0};
  if (number > entries_delayed) add_to_table(*table, number - entries_delayed);
  count_.store(number, std::memory_order_release);
}

void EntryIndex::add_to_table(const Table& table, std::uint32_t number) noexcept {
  Link& added = link(number);
  HashSlot& slot = table.slot_of(added.hash);
  added.older = static_cast<std::uint32_t>(slot.load(std::memory_order_relaxed));
  if (added.older == 0) ++slots_used_;
  slot.store(std::uint64_t{added.hash} << 32U | number, std::memory_order_release);
}

const EntryIndex::Table* EntryIndex::grow(const Table* old) {
  auto* const table = allocate<Table>(1);
  table->size = old == nullptr ? first_table_size : table_growth * old->size;
  table->slots = allocate<HashSlot>(table->size);
  for (const HashSlot& slot : old == nullptr ? std::span<HashSlot>() : std::span(old->slots, old->size)) {
    const std::uint64_t content = slot.load(std::memory_order_relaxed);
    if (content != 0)
      table->slot_of(static_cast<std::uint32_t>(content >> 32U)).store(content, std::memory_order_relaxed);
  }
  table_.store(table, std::memory_order_release);
  return table;
}

// If another hash takes the free slot meanwhile, `find` walks entries of other keys and finds nothing, which is right.
std::uint32_t EntryIndex::newest_in_table(std::uint32_t hash) const noexcept {
  const Table* const table = table_.load(std::memory_order_acquire);
  return table == nullptr ? 0 : static_cast<std::uint32_t>(table->slot_of(hash).load(std::memory_order_acquire));
}

// ---- sorting

std::size_t EntryIndex::sorting_bytes() const noexcept {
  return count_.load(std::memory_order_relaxed) * (sizeof(SortItem) + sizeof(Order::value_type));
}

std::shared_ptr<const EntryIndex::Order> EntryIndex::order() {
  const MutexLock lock(order_mutex_);
  const std::uint32_t count = count_.load(std::memory_order_acquire);
  if (order_->size() == count) return order_;
  Order added = sorted(static_cast<std::uint32_t>(order_->size()) + 1, count);
  order_ = std::make_shared<Order>(order_->empty() ? std::move(added) : merged(*order_, added));
  return order_;
}

EntryIndex::Order EntryIndex::sorted(std::uint32_t first, std::uint32_t last) const {
  std::vector<SortItem> items;
  items.reserve(last - first + 1);
  // The newest come first, so that keys with a common beginning are in order already after their first chunks.
  for (std::uint32_t number = last; number >= first; --number) items.push_back({0, ~number});
  for (std::vector<SortRange> open{{items, 0}}; !open.empty();) {
    const SortRange range = open.back();
    open.pop_back();
    for (std::size_t i = 0; i < range.items.size(); ++i) {
      if (i + prefetch_distance < range.items.size()) {
        __builtin_prefetch(link(range.items[i + prefetch_distance].number()).entry);
      }
      SortItem& item = range.items[i];
      item.take_chunk(InternalKey::of_entry(link(item.number()).entry).key.substr(range.offset));
    }
    sort_by_chunks(range, open);
  }
  Order order;
  order.reserve(items.size());
  for (const SortItem& item : items) order.push_back(link(item.number()).entry);
  return order;
}

}  // namespace armazem::rocks
