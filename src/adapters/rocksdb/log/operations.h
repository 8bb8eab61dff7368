// What a batch does to the stored data, and what that means for the column families.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "adapters/rocksdb/families.h"
#include "core/byte_codec.h"
#include "core/key.h"

namespace armazem::rocks {

// The numbers are stored.
enum class OperationKind : std::uint8_t {
  record = 0,  // The key gets this record, which may be a page.
  tombstone = 1,  // The key loses its record, and gets this tombstone.
  removal = 2,  // The key loses both.
  place = 3,  // The key is a new entry of the sweep's index.
  unplace = 4,
  meta = 5,
  // The log has these two in place of `record`.
  record_of_change = 6,  // The key and the value are those of one of the batch's changes.
  edit = 7,  // The record results from the one before it (edits.h).
};

// A string above this size is not copied for a read or an edit of a part (docs/design/log.md).
inline constexpr std::size_t small_value_bytes_max = std::size_t{16} << 10;

// Its value is `head` followed by `rest`.
struct Operation {
  OperationKind kind = OperationKind::record;
  std::string_view key;
  std::string_view head = {};
  std::string_view rest = {};
  std::string_view edit = {};  // If it is given, it makes the same value of the key's last one.

  [[nodiscard]] std::size_t value_bytes() const noexcept { return head.size() + rest.size(); }
};

// Calls `use(family, key, value)` for each entry that the operation puts, and without a value for each that it deletes.
template <class Use>
void for_each_effect(OperationKind kind, std::string_view key, std::string_view value, const Use& use) {
  using Value = std::optional<std::string_view>;
  switch (kind) {
    case OperationKind::tombstone: use(records_at, key, Value()); return use(tombstones_at, key, Value(value));
    case OperationKind::removal:
      use(records_at, key, Value());
      if (!Key::is_internal(key)) use(tombstones_at, key, Value());
      return;
    case OperationKind::place: return use(purge_at, key, Value(value));
    case OperationKind::unplace: return use(purge_at, key, Value());
    case OperationKind::meta: return use(meta_at, key, Value(value));
    default: return use(records_at, key, Value(value));
  }
}

// Reads the operations of a batch. It shows a `record_of_change` as a `record`.
class OperationReader {
 public:
  OperationReader(std::string_view changes, std::string_view operations) noexcept
      : changes_(changes), in_(operations) {}

  // Returns false at the end, and at an operation that is not well formed.
  [[nodiscard]] bool next(Operation& one) noexcept {
    if (in_.rest().empty()) return false;
    one.kind = static_cast<OperationKind>(in_.byte());
    one.rest = one.edit = {};
    if (one.kind == OperationKind::record_of_change) {
      const std::uint64_t key_at = in_.varint();
      one.kind = OperationKind::record;
      one.key = text_of_changes(key_at);
      one.rest = text_of_changes(key_at + in_.varint());
    } else {
      one.key = in_.take(in_.varint());
    }
    one.head = in_.take(in_.varint());
    is_well_formed_ = is_well_formed_ && in_.ok() && one.kind <= OperationKind::edit;
    return is_well_formed_;
  }
  [[nodiscard]] bool is_well_formed() const noexcept { return is_well_formed_; }
  [[nodiscard]] std::size_t bytes_left() const noexcept { return in_.rest().size(); }

 private:
  std::string_view text_of_changes(std::uint64_t at) noexcept {
    ByteReader in(changes_);
    in.take(at);
    const std::string_view text = in.take(in.varint());
    is_well_formed_ = is_well_formed_ && in.ok();
    return text;
  }

  std::string_view changes_;
  ByteReader in_;
  bool is_well_formed_ = true;
};

}  // namespace armazem::rocks
