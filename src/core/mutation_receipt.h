// The proof that a put or delete was applied, for a repetition of its request (docs/internals/formats.md#receipts).
//
// The key's own history proves that only for its last few writes. A receipt is a record of its own, so it lasts for
// limits::receipt_life however busy the key is.
#pragma once

#include <cstdint>
#include <optional>

#include "core/apply.h"
#include "core/key.h"
#include "core/record.h"

namespace armazem {

[[nodiscard]] Key receipt_key_of(const Key& key, OpId operation);

// `applied` is the outcome of the mutation, and `now_ms` the store's time.
[[nodiscard]] Record receipt_of(const Outcome& applied, std::uint64_t now_ms);

// Returns the first outcome again, or nullopt if there is no such receipt any more. `current` is the key's version.
[[nodiscard]] std::optional<Outcome> outcome_in(const std::optional<Record>& receipt, const Version& current,
                                                std::uint64_t now_ms);

}  // namespace armazem
