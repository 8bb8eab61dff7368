// Keys and pages while transactions run on them, and the store's part in loading those that were not declared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/collection.h"
#include "core/head.h"
#include "core/key.h"
#include "core/record.h"

namespace armazem {

// These are the bytes of a value from `begin` up to, but without, `end`.
struct ValuePart {
  std::size_t begin = 0;
  std::size_t end = 0;
};

// One key while a batch is decided.
struct Slot {
  enum class State : std::uint8_t { not_loaded, loaded, damaged, locked };

  // For the store to read.
  const Key* key = nullptr;
  std::uint32_t index = 0;  // The slots of a step are numbered without gaps.
  bool of_mutation = false;  // it must be loaded
  bool of_transaction = false;
  bool wants_value = false;
  bool wants_record = false;  // It is false if all that use the key only overwrite it.

  // For the store to fill in.
  State state = State::not_loaded;
  bool is_stored = false;  // A store may note here that it has a row for the key.
  bool has_value = false;  // Otherwise the bytes of a record's value are left out, unless it has ValueForm::paged.
  std::optional<Record> record;
  bool is_expiry_announced = false;  // The sweep has logged the end of this record's value.
  std::size_t unwanted_bytes = 0;  // of a value that the store had to read with its record, although nobody wants it
  // A store may leave out a record that is not wanted, if its history is anonymous and it is no head. Its version is
  // then not above this.
  std::optional<Tick> unread_up_to;

  // After the decision. The value's bytes are `bytes()`, because those of a mutation stay where they are.
  bool changed = false;
  bool changed_by_transaction = false;
  std::optional<std::string_view> borrowed;
  // Unless it was replaced, the value is the stored one, except for these parts and what was appended.
  bool is_value_replaced = false;
  std::vector<ValuePart> overwritten;

  // These belong to TransactionView and Workspace.
  std::uint32_t staged = 0;  // 1 + the index of its uncommitted write
  bool awaits_log = false;
  bool was_missed = false;

  [[nodiscard]] std::string_view bytes() const noexcept {
    return borrowed ? *borrowed : std::string_view(record->value.bytes);
  }
};

// One page of a collection while a batch is decided. The lock on its head covers it.
struct PageSlot {
  enum class Fate : std::uint8_t {
    stays,
    removed,  // The store deletes it, without a tombstone.
    dropped,  // It gets `place_of_dropped_page` (core/sweep.h), so the sweep deletes it with all that is below it.
  };

  PageName name;

  // For the store to fill in. A page that does not exist is damaged.
  Slot::State state = Slot::State::not_loaded;
  std::string bytes;

  // After the decision. A page can be dropped without being loaded.
  bool is_new = false;  // The store has no record of it.
  bool changed = false;
  Fate fate = Fate::stays;

  // These belong to Workspace and the tree.
  bool is_checked = false;
  std::uint32_t misses = 0;
  std::uint64_t saved_for = 0;

  [[nodiscard]] bool is_usable() const noexcept { return state == Slot::State::loaded && fate == Fate::stays; }
};

// Asks for the live keys with a prefix, in order.
struct KeyQuery {
  std::string prefix;
  std::string after;  // It is empty for the first page.
  std::uint64_t now_ms = 0;
};

struct KeyListing {
  struct Entry {
    std::string key;
    Shape shape = Shape::string;
  };
  std::vector<Entry> entries = {};
  std::optional<std::string> next_after = {};  // It is set if more may follow.
  bool is_damaged = false;  // A record in the range fails its checks.
};

// Gives running transactions what they did not declare. A store that cannot answer at once says "later": it leaves the
// slot as it is, or returns nullopt. The pass is then void. The store fetches all that was asked for, and runs it again.
//
// This class itself always says "later".
class RecordSource {
 public:
  virtual ~RecordSource() = default;

  // Loads the record with its value, also if it was loaded without.
  virtual void load_record(Slot& /*slot*/) {}
  virtual void load_page(PageSlot& /*page*/) {}
  // Returns one page of keys as they are stored. The range is not locked.
  virtual std::optional<KeyListing> list_keys(const KeyQuery& /*query*/) { return std::nullopt; }
  // Returns the Unix microsecond at which a shared store read its clock, after it had locked the declared keys.
  [[nodiscard]] virtual std::optional<std::uint64_t> clock_us() const noexcept { return std::nullopt; }

  // Returns true if it keeps no copy and no lock for what it has loaded, and would load the same again.
  [[nodiscard]] virtual bool is_local() const noexcept { return false; }
  // Returns true if the store deletes the keys of Workspace::removed_ranges, atomically with its batch.
  [[nodiscard]] virtual bool removes_ranges() const noexcept { return false; }
};

}  // namespace armazem
