// The index of one write buffer: it finds the entries of a key by a hash, and sorts them only when asked.
//
// An entry is RocksDB's: the length of the internal key as a varint, the key, 8 bytes of sequence number and type, and
// the value. memtablerep.h declares this form frozen. Entries are numbered from 1 in the order of their arrival, which is
// the order of their sequence numbers. A slot of the table has a key's hash and the number of the newest entry with that
// hash, and each entry has the number of the one before it. So an insert touches one slot and compares no keys.
// That slot is rarely in the processor's cache. So an insert only asks for it, and fills the slot of an earlier entry.
// Readers look through the last few entries themselves.
//
// Thread rule: one thread inserts. Any thread reads, and `find` takes no lock.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "core/mutex.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

// A key with its sequence number and type, in the order of RocksDB: by key, and then the newest first.
struct InternalKey {
  static constexpr std::size_t tag_bytes = 8;

  std::string_view key;
  std::uint64_t tag = 0;

  [[nodiscard]] static InternalKey parse(std::string_view bytes) noexcept;
  [[nodiscard]] static InternalKey of_entry(const char* entry) noexcept;
  [[nodiscard]] bool is_before(const InternalKey& other) const noexcept {
    const int order = key.compare(other.key);
    return order != 0 ? order < 0 : tag > other.tag;
  }
};

class EntryIndex {
 public:
  // Returns memory that lives as long as the index, with any alignment. Only the inserting thread calls it.
  using Allocate = std::function<char*(std::size_t)>;
  EntryIndex(SeededHash hash, Allocate allocate) : hash_(hash), allocate_(std::move(allocate)) {}

  void insert(const char* entry);

  // Calls `visit(entry)` for the key's entries that are not before `wanted`, the newest first, until it returns false.
  template <class Visit>
  void find(const InternalKey& wanted, Visit visit) const {
    const auto goes_on_after = [&](const char* entry) {
      const InternalKey found = InternalKey::of_entry(entry);
      return found.tag > wanted.tag || found.key != wanted.key || visit(entry);
    };
    const auto hash = static_cast<std::uint32_t>(hash_(wanted.key));
    const std::uint32_t count = count_.load(std::memory_order_acquire);
    const std::uint32_t in_table = count - std::min(count, entries_delayed);
    for (std::uint32_t number = count; number > in_table; --number) {
      if (link(number).hash == hash && !goes_on_after(link(number).entry)) return;
    }
    for (std::uint32_t number = newest_in_table(hash); number != 0; number = link(number).older) {
      if (number <= in_table && !goes_on_after(link(number).entry)) return;
    }
  }

  // All entries so far, in order. It sorts those that came since the last call, and merges them into a new copy.
  using Order = std::vector<const char*>;
  [[nodiscard]] std::shared_ptr<const Order> order();
  // The memory that sorting all entries takes, whether or not it has happened. All other memory comes from `allocate`.
  [[nodiscard]] std::size_t sorting_bytes() const noexcept;

 private:
  struct Link {
    const char* entry;
    std::uint32_t hash;
    std::uint32_t older;  // It is 0 for the first entry with this hash.
  };
  using HashSlot = std::atomic<std::uint64_t>;  // The hash is in the upper half, the number in the lower. 0 is free.
  struct Table {
    std::size_t size;  // It is a power of two.
    HashSlot* slots;
    [[nodiscard]] HashSlot& slot_of(std::uint32_t hash) const noexcept;
  };
  // Segment 0 has the numbers below 2^first_segment_bits, and each further one doubles their range. None ever moves.
  static constexpr unsigned first_segment_bits = 6;
  static constexpr std::uint32_t entries_delayed = 4;

  template <class T>
  [[nodiscard]] T* allocate(std::size_t count);
  [[nodiscard]] static std::size_t segment_of(std::uint32_t number) noexcept {
    return static_cast<std::size_t>(std::bit_width(number >> first_segment_bits));
  }
  [[nodiscard]] Link& link(std::uint32_t number) const noexcept {
    const std::size_t segment = segment_of(number);
    return segments_[segment][segment == 0 ? number : number - std::bit_floor(number)];
  }
  [[nodiscard]] std::uint32_t newest_in_table(std::uint32_t hash) const noexcept;
  void add_to_table(const Table& table, std::uint32_t number) noexcept;
  const Table* grow(const Table* old);
  [[nodiscard]] Order sorted(std::uint32_t first, std::uint32_t last) const;

  const SeededHash hash_;
  const Allocate allocate_;
  std::array<Link*, 33 - first_segment_bits> segments_{};
  std::atomic<const Table*> table_{nullptr};
  std::size_t slots_used_ = 0;
  std::atomic<std::uint32_t> count_{0};

  Mutex order_mutex_;
  std::shared_ptr<const Order> order_ GUARDED_BY(order_mutex_) = std::make_shared<Order>();
};

}  // namespace armazem::rocks
