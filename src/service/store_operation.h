// One operation of a batch, as a client names it, and what became of it in a transaction.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "core/key.h"
#include "core/mutation.h"

namespace armazem {

struct StoreOperation {
  enum class Kind : std::uint8_t { put, get, remove, restore, touch, add, check };
  Kind kind = Kind::get;
  std::optional<Key> key;  // always set after parsing
  Value value;  // of put and restore
  std::int64_t ttl_seconds = 0;  // of put, touch and add; 0: none given
  Condition condition;  // of put, remove, touch, add and check
  Version version;  // of restore
  std::int64_t amount = 1;  // of add
  std::optional<std::uint64_t> expires_at_ms;  // of put, restore, touch and add
  // The bounds of an add's sum.
  std::int64_t min = std::numeric_limits<std::int64_t>::min();
  std::int64_t max = std::numeric_limits<std::int64_t>::max();
  bool keeps_expiry = false;  // of put. As for add, its own expiry then only counts if it creates the key

  [[nodiscard]] bool writes() const noexcept { return kind != Kind::get && kind != Kind::check; }
  // Returns when the key expires, as far as the operation itself says, if it is applied at that time.
  [[nodiscard]] std::optional<std::uint64_t> expiry_at(std::uint64_t now_ms) const noexcept {
    return ttl_seconds == 0 ? expires_at_ms : now_ms + static_cast<std::uint64_t>(ttl_seconds) * 1000;
  }
  // What it writes depends on what is stored, so it needs a transaction.
  [[nodiscard]] bool is_edit() const noexcept { return kind == Kind::touch || kind == Kind::add || keeps_expiry; }
};

struct OperationResult {
  // Stored in receipts: append only.
  enum class Status : std::uint8_t {
    created,  // these four as in Effect
    replaced,
    deleted,
    nothing_to_delete,
    found,
    absent,  // of a get or a touch
    holds,  // of a check
    forgotten,  // of a get in a repeated request: the first answer was not kept
    condition_failed,  // `version` is the key's, nil if it has no value
    not_a_number,
    out_of_range,  // `number` is the value, which stays
    already_expired,  // its `expires_at_ms` has passed
    too_large,  // A get has found a collection of `number` members that is too large. No receipt has this.
  };
  Status status = Status::absent;
  Version version = {};  // nil: none, or no longer known
  std::optional<std::int64_t> number = {};  // of an add
  std::optional<std::uint64_t> expires_at_ms = {};
  Value value = {};  // with `found`

  [[nodiscard]] bool wrote() const noexcept { return status <= Status::nothing_to_delete; }
};

}  // namespace armazem
