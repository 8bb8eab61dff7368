// The newest state of each key that was written or read lately. Finding one here costs a tenth of a lookup in RocksDB.
//
// An entry is *dirty* while RocksDB lacks it, and stays until then. So a key that is written again and again reaches RocksDB
// only once. Small clean entries stay while there is room, and a clock evicts them. Large ones stay only if they are
// read or edited in parts, and share a quarter of the room.
//
// Each entry has the position of its batch. A reader names the position as of which it reads, and learns if a later batch
// has overtaken it. So the reads of one moment need no lock against the writer.
//
// Thread rule: any thread may find, offer and prefetch. The calls of `apply` and `freeze` must not overlap (write_back.h).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/table/entry_set.h"
#include "core/mutex.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

// RocksDB can get the dirty entries of each part alone. A list of keys needs no pages, and the sweep needs only the index.
enum class TablePart : std::uint8_t { keys, pages, index };
inline constexpr std::array all_parts = {TablePart::keys, TablePart::pages, TablePart::index};

class RecordTable {
 public:
  struct Sizes {
    std::size_t bytes_max = 0;
    // It asks for a checkpoint when this much has changed, and is full when twice as much is dirty.
    std::size_t key_bytes = 0;
    std::size_t page_bytes = 0;
  };
  static constexpr std::uint64_t latest = std::numeric_limits<std::uint64_t>::max();
  static constexpr std::size_t prefetched_keys_max = 32;

  explicit RecordTable(Sizes sizes) noexcept : sizes_(sizes) {}
  RecordTable(const RecordTable&) = delete;
  RecordTable& operator=(const RecordTable&) = delete;
  ~RecordTable();

  // ---- reading

  enum class Found : std::uint8_t { no, yes, overtaken };
  // What `find` shows. It is valid only during the call.
  struct Held {
    OperationKind kind;
    std::string_view value;
    bool is_written;  // The writer has made it, so it needs no check.
    TableEntry* entry = nullptr;
  };

  // Calls `use(Held)` if it returns `yes`. No lock is held meanwhile, so `use` may call the table again.
  template <class Use>
  Found find(KeySpace space, std::string_view key, std::uint64_t position, const Use& use) {
    const Hashed hashed = hash_of(space, key);
    Shard& shard = shards_[hashed.shard];
    MutexLock lock(shard.mutex);
    TableEntry* const entry = shard.entries.slot_of(hashed.hash, space, key).entry;
    if (entry == nullptr) return Found::no;
    if (entry->position > position) return Found::overtaken;
    if (!entry->was_used) entry->was_used = true;
    const Held held{entry->kind, entry->value(), entry->is_written, entry};
    ++entry->readers;
    lock.unlock();
    const Reading read{shard, *entry};
    use(held);
    return Found::yes;
  }
  // Call it with what RocksDB has answered after `find` said `no`. Returns false if that may be newer than `position`.
  [[nodiscard]] bool offer(std::string_view key, std::optional<Operation> stored, std::uint64_t position,
                           bool is_used_in_parts = false);
  // Call it during `use`, for a read of a part. The value stays valid while the result lives, and so does the table. It
  // returns null if the entry has too many readers.
  [[nodiscard]] static std::shared_ptr<const void> lend(std::shared_ptr<RecordTable> table, const Held& held);
  // Notes that the page has passed its checks.
  void trust(std::string_view key);
  // Brings the records of the first keys into the processor's cache. Their misses overlap, whereas those of `find` come
  // one after the other.
  void prefetch(std::span<const std::string_view> keys);

  // ---- writing

  // It takes at most `prefetched_keys_max` operations, none of which is an edit.
  void apply(std::span<const Operation> operations, std::uint64_t position);
  // The part's dirty entries stay as they are from now on, and later writes make new ones. None may be frozen yet.
  void freeze(TablePart part, std::uint64_t position);
  // These two are for the thread that has frozen the part. `release` says that RocksDB has the first entries now.
  [[nodiscard]] std::span<TableEntry* const> frozen(TablePart part) const noexcept;
  void release(TablePart part, std::size_t count);
  // The table must not be written or released while the entries are in use.
  void for_each_dirty(const std::function<void(const TableEntry&)>& use);

  // ---- sizes

  // These two are for the thread that applies.
  void begin_counting_changes() noexcept { changed_bytes_ = {}; }
  [[nodiscard]] bool has_changed_much() const noexcept;

  [[nodiscard]] bool is_full() const noexcept;
  [[nodiscard]] std::size_t dirty_bytes() const noexcept;
  [[nodiscard]] std::size_t dirty_keys() const noexcept { return list_of(TablePart::keys).count; }
  [[nodiscard]] std::size_t bytes() const;
  [[nodiscard]] std::size_t bytes_max() const noexcept { return sizes_.bytes_max; }
  // Each shard obeys this further bound when it next gets an entry.
  void keep_clean_at_most(std::size_t bytes) noexcept { clean_bytes_max_ = bytes; }

 private:
  static constexpr unsigned shard_bits = 6;

  struct Hashed {
    std::uint32_t hash;
    std::uint8_t shard;
  };
  struct alignas(64) Shard {
    mutable Mutex mutex;
    EntrySet entries;  // The mutex guards it, except where it says otherwise.
    std::size_t clean_bytes GUARDED_BY(mutex) = 0;  // It counts only the small entries.
    std::vector<TableEntry*> large GUARDED_BY(mutex);  // These are clean, and the oldest is first.
    std::uint64_t evicted_position GUARDED_BY(mutex) = 0;  // No entry of a later batch has left the shard.
  };
  // Ends the use of an entry without the lock.
  struct Reading {
    Shard& shard;
    TableEntry& entry;
    ~Reading();
  };
  struct DirtyList {
    std::vector<TableEntry*> growing;
    std::uint64_t frozen_position = 0;  // The dirty entries up to this position are frozen.
    std::vector<TableEntry*> frozen;
    std::size_t released = 0;
    std::atomic<std::size_t> bytes{0};
    std::atomic<std::size_t> count{0};
  };
  // What one call of `apply` adds to a part. The bytes wrap around if they shrink.
  struct Growth {
    std::size_t bytes = 0;
    std::size_t count = 0;
  };

  [[nodiscard]] Hashed hash_of(KeySpace space, std::string_view key) const noexcept {
    const std::uint64_t hash = hash_(key);
    return {static_cast<std::uint32_t>(hash) + static_cast<std::uint32_t>(space),
            static_cast<std::uint8_t>(hash >> (64 - shard_bits))};
  }
  [[nodiscard]] DirtyList& list_of(TablePart part) noexcept { return lists_[static_cast<std::size_t>(part)]; }
  [[nodiscard]] const DirtyList& list_of(TablePart part) const noexcept {
    return lists_[static_cast<std::size_t>(part)];
  }
  void prefetch_entries(std::span<const Hashed> keys);
  void write(const Operation& operation, Hashed hashed, std::uint64_t position, DirtyList& list, Growth& growth);
  void evict(Shard& shard) REQUIRES(shard.mutex);
  void evict_large();
  [[nodiscard]] std::size_t large_bytes_max() const noexcept;
  void count_as_clean(Shard& shard, TableEntry& entry) REQUIRES(shard.mutex);
  void stop_counting_as_clean(Shard& shard, TableEntry& entry) REQUIRES(shard.mutex);
  void remove(Shard& shard, TableEntry& entry) REQUIRES(shard.mutex);
  static void destroy_if_unused(TableEntry& entry) noexcept;

  const Sizes sizes_;
  const SeededHash hash_;
  std::atomic<std::size_t> clean_bytes_max_{std::numeric_limits<std::size_t>::max()};
  std::array<Shard, std::size_t{1} << shard_bits> shards_;
  std::array<DirtyList, all_parts.size()> lists_;
  std::array<std::size_t, all_parts.size()> changed_bytes_{};
  std::atomic<std::size_t> large_bytes_{0};  // It counts the clean entries that are large.
  std::atomic<std::size_t> next_large_shard_{0};
};

}  // namespace armazem::rocks
