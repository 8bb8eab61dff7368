// All that the transactions of one pass have loaded or changed: the declared keys, the keys that they opened, and pages.
//
// Pages are edited in place, and a journal can undo that. Slots and pages keep their addresses until they
// are released.
//
// After a miss the pass is void, but it goes on, so that the store learns of all that is needed at once. What is missing
// reads as absent.
//
// Thread rule: one thread at a time.
#pragma once

#include <boost/container/deque.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/key_range.h"
#include "core/memory_meter.h"
#include "core/seeded_hash.h"
#include "core/slot.h"

namespace armazem {

// Why what a transaction has done since its last commit is not valid.
enum class Obstacle : std::uint8_t { none, reads_too_much, damaged, locked };

class Workspace {
 public:
  // Both must outlive the workspace.
  Workspace(std::span<Slot> declared, RecordSource& source) noexcept : declared_(declared), source_(source) {}
  Workspace(const Workspace&) = delete;
  Workspace& operator=(const Workspace&) = delete;

  // Begins the counts of bytes anew. The transaction may load `bytes_max` besides its declared keys. If `meter`
  // refuses the memory for what it loads or writes, that is the obstacle `reads_too_much`.
  void begin_transaction(std::size_t bytes_max, MemoryMeter* meter = nullptr) noexcept;
  // Keeps what has been loaded so far in the memory of the transaction that begins next.
  void count_as_declared() noexcept { declared_bytes_ = loaded_bytes_; }
  // Takes the totals of the records that the transaction has staged or committed.
  void count_records(std::size_t bytes, std::size_t records) noexcept;

  // ---- reading

  // Finds or adds the key's slot, and loads it with its value.
  Slot& open(Key key);
  // The same, but it returns null instead of adding a slot. So the caller need not make a Key.
  Slot* open_again(std::string_view key);
  void load(Slot& slot);
  // Check `is_usable()`.
  PageSlot& page(const PageName& name);
  // Returns how often this pass has missed the page.
  [[nodiscard]] std::uint32_t misses_of(const PageName& name) { return slot_of(name).misses; }
  // Asks for a page that the next pass will probably need.
  void read_ahead(const PageName& name);
  [[nodiscard]] std::optional<KeyListing> list_stored_keys(const KeyQuery& query);
  // Counts on from RecordSource::clock_us. A repeated pass gets the same numbers, unless the store has moved that on.
  [[nodiscard]] std::uint64_t next_microsecond() noexcept;

  // ---- releasing. These free memory only if the source is local, and the transaction has loaded much.

  // Frees the keys that were added since the last call, if they do not exist and were not written. Removing a job
  // opens five such keys.
  void release_absent_keys();
  // Frees the stored value of an opened key whose removal is staged, so a script can delete more than the memory holds.
  // Nothing may point into the value. If the removal is undone, the key's next use loads it again.
  void release_deleted(Slot& slot);
  // Frees an unchanged page, into which nothing may point.
  void release(const PageSlot& page);

  // ---- removing ranges. A removed range hides the records that were stored before this batch.

  void remove_range(RemovedRange range);
  [[nodiscard]] bool is_hidden(std::string_view key) const noexcept {
    return std::ranges::any_of(removed_ranges_, [key](const RemovedRange& one) { return one.keys.contains(key); });
  }
  [[nodiscard]] std::span<const RemovedRange> removed_ranges() const noexcept { return removed_ranges_; }

  // ---- changing pages

  PageSlot& add_page(const PageName& name, std::string bytes);
  // The page may grow by `growth` bytes.
  std::string& edit(PageSlot& page, std::size_t growth = 0);
  void remove(PageSlot& page);
  // These also remove all pages below, at no cost to the transaction.
  void drop(const PageName& name);
  void drop_collection(std::string_view head_bytes);

  // Pages must not be committed without their head, which has their counts. The first notes that a head was staged. The
  // second raises the obstacle `damaged` if a collection has been edited since its head was.
  void note_head(std::string_view head_bytes);
  void check_heads() noexcept;

  // Makes the changes since the last call final.
  void keep() noexcept;
  // Takes these changes back, and forgets the obstacle.
  void undo();

  // ---- the state of the pass

  [[nodiscard]] Obstacle obstacle() const noexcept { return obstacle_; }
  void note(Obstacle obstacle) noexcept {
    if (obstacle_ == Obstacle::none) obstacle_ = obstacle;
  }
  [[nodiscard]] bool is_void() const noexcept { return is_void_; }
  // Returns true if the transaction only asks for the same missing things again and again. It may be waiting for a change
  // that a void pass ignores, so it should stop.
  [[nodiscard]] bool is_stuck() const noexcept { return repeated_misses_ > repeated_misses_max; }
  [[nodiscard]] bool removes_ranges() const noexcept { return source_.removes_ranges(); }

  // These count for the running transaction.
  [[nodiscard]] std::size_t loaded_bytes() const noexcept { return loaded_bytes_; }
  [[nodiscard]] std::size_t written_bytes() const noexcept { return written_bytes_; }
  // Collections add what they do here. A unit is about a nanosecond.
  std::size_t work = 0;

  // ---- for the store

  template <class Visit>
  void for_each_slot(const Visit& visit) {
    for (Slot& slot : declared_) visit(slot);
    for (Opened& one : opened_) visit(one.slot);
  }
  template <class Visit>
  void for_each_page(const Visit& visit) {
    for (auto& [name, page] : pages_) visit(page);
  }
  [[nodiscard]] bool has_opened_keys() const noexcept { return has_opened_keys_; }

 private:
  static constexpr std::size_t repeated_misses_max = 1'024;

  struct Opened {
    explicit Opened(Key opened) : key(std::move(opened)) { slot.key = &key; }
    Key key;
    Slot slot;
  };
  // A page as it was at the last call of `keep`.
  struct Saved {
    PageSlot* page;
    std::size_t bytes_at;  // in `saved_bytes_`
    std::optional<std::size_t> size;  // It is nullopt if only the fate has changed.
    bool changed;
    PageSlot::Fate fate;
  };

  Opened& add_slot(Key key);
  PageSlot& slot_of(const PageName& name);
  void fetch(PageSlot& page);
  void save(PageSlot& page, bool is_edited);
  [[nodiscard]] bool releases() const noexcept;
  void release_large_leaves(const CollectionId& deleted);
  void release_bytes(std::string& bytes) noexcept;
  void meter_memory() noexcept;
  void count_loaded(std::size_t bytes) noexcept;
  void count_miss(bool is_new) noexcept;

  const std::span<Slot> declared_;
  RecordSource& source_;
  boost::container::deque<Opened> opened_;  // Unlike std::deque, it allocates nothing while it is empty.
  // It is filled when the first key is opened. A flat table finds that a key is new without following any pointer.
  boost::unordered_flat_map<std::string_view, Slot*, TextHash> by_key_;
  bool has_opened_keys_ = false;
  std::vector<Opened*> added_;  // These are the candidates of `release_absent_keys`.
  std::vector<Opened*> released_;  // They are used again.
  std::unordered_map<PageName, PageSlot, PageName::Hash> pages_;
  std::vector<PageName> large_pages_;  // These are the candidates of `release_deleted`, in the order of loading.

  std::vector<Saved> journal_;
  std::string saved_bytes_;
  std::uint64_t journal_number_ = 1;
  std::vector<CollectionId> without_head_;
  std::vector<RemovedRange> removed_ranges_;
  std::size_t kept_ranges_ = 0;

  Obstacle obstacle_ = Obstacle::none;
  bool is_void_ = false;
  std::size_t repeated_misses_ = 0;
  std::uint64_t microseconds_given_ = 0;
  std::size_t bytes_max_ = 0;
  MemoryMeter* meter_ = nullptr;
  std::size_t declared_bytes_ = 0;
  std::size_t record_bytes_ = 0;
  std::size_t logged_bytes_ = 0;  // At most this much of them is also in the change log.
  std::size_t loaded_bytes_ = 0;
  std::size_t written_bytes_ = 0;
  std::size_t kept_written_bytes_ = 0;
};

}  // namespace armazem
