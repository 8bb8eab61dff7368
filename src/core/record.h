// The state of one key in a store: the latest value or a tombstone, and the history of recently applied mutations.
//
// Invariants (`Record::check` checks those that a History cannot guarantee):
//   1. versions in the history strictly increase; its last entry is the record's own version;
//   2. at most `history_entries_max` entries; a record that exists has at least one;
//   3. a tombstone has no value and no expiry.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <vector>

#include "core/limits.h"
#include "core/mutation.h"
#include "core/version.h"

namespace armazem {

// How an applied mutation changed the key. Kept, so that a redelivery gets the same answer as the first delivery.
enum class Effect : std::uint8_t {
  created = 0,
  replaced = 1,
  deleted = 2,
  nothing_to_delete = 3,
  created_or_replaced = 4,  // The store did not read the old record (DeclaredKey::is_overwritten).
};

struct HistoryEntry {
  Version version;
  Effect effect = Effect::created;
  friend bool operator==(const HistoryEntry&, const HistoryEntry&) = default;
};
static_assert(sizeof(HistoryEntry) == sizeof(Version::Bytes) + 1 && std::is_trivially_copyable_v<HistoryEntry>,
              "stored in its memory layout");

// The mutations applied last, oldest first. It keeps at least `history_entries_min`; of a key that is written often,
// it also keeps those of the last `history_window`, and one older entry, up to `history_entries_max` in total.
//
// The older entry proves that nothing after it is missing. Example with a window of 10 s: older entries were
// dropped, and those of 3, 7, 11 and 18 s are left. A message stamped at 9 s that is not among them was never applied.
// One stamped at 2 s may have been.
//
// Entries that the store stamped (core/stamps.h) have no copy in a queue, so they prove nothing. They only push out
// each other: however busy a counter is, the history keeps its other entries.
class History {
 public:
  [[nodiscard]] std::span<const HistoryEntry> entries() const noexcept {
    return many_.empty() ? std::span(few_.data(), few_count_) : std::span(many_);
  }
  [[nodiscard]] bool empty() const noexcept { return few_count_ == 0 && many_.empty(); }
  [[nodiscard]] const HistoryEntry* find(OpId op) const noexcept;
  // The entry of the write that was sent with this version, with the version that it got in the end.
  [[nodiscard]] const HistoryEntry* find_write(const Version& sent) const noexcept;
  // The newest entry that a transaction of this request made.
  [[nodiscard]] const HistoryEntry* find_transaction(OpId request) const noexcept;
  // The last write that replaced the whole value, or deleted it. Null: edits made the record.
  [[nodiscard]] const HistoryEntry* last_replacement() const noexcept;
  // Whether no write of the key can be asked for or repeated by its op id.
  [[nodiscard]] bool is_anonymous() const noexcept;
  // Whether entries were dropped. If not, it holds every mutation since the key was created.
  [[nodiscard]] bool has_dropped() const noexcept { return has_dropped_; }

  // The new entry must be newer than all others. Drops entries that are no longer needed.
  void push(HistoryEntry entry);
  // For a write that replaces the value after newer edits: `entry` takes its place before them.
  void insert_before_edits(HistoryEntry entry);

  // The stored form: 17 bytes per entry, 16 of version and 1 of effect.
  [[nodiscard]] std::string_view bytes() const noexcept;
  // nullopt: these bytes are not a valid history.
  [[nodiscard]] static std::optional<History> from_bytes(std::string_view bytes, bool has_dropped);

  friend bool operator==(const History& a, const History& b) noexcept;

 private:
  void push_stamped(HistoryEntry entry);
  void append(HistoryEntry entry);
  void erase(std::size_t index);

  // The entries are in one of the two. Only keys that are written very often need the heap. A read moves its record a
  // dozen times, and a plain array moves much faster than a small_vector.
  std::vector<HistoryEntry> many_;
  std::array<HistoryEntry, limits::history_entries_min> few_;
  std::uint8_t few_count_ = 0;
  bool has_dropped_ = false;
};

struct Record {
  Value value;
  bool tombstone = false;
  Version version;
  std::optional<std::uint64_t> expires_at_ms;  // Unix milliseconds
  History history;

  // Neither deleted nor expired at that wall-clock time.
  [[nodiscard]] bool live_at(std::uint64_t now_ms) const noexcept {
    return !tombstone && (!expires_at_ms || *expires_at_ms > now_ms);
  }
  // Whether the write that was answered with `token` has had its effect on this record, or can have none any more. A
  // newer edit does not show that: a write that waits in the queue is applied after it.
  [[nodiscard]] bool includes(const Version& token) const noexcept;
  [[nodiscard]] bool check() const noexcept;
  friend bool operator==(const Record&, const Record&) = default;
};
static_assert(std::is_nothrow_move_constructible_v<Record> && std::is_nothrow_move_assignable_v<Record>);

}  // namespace armazem
