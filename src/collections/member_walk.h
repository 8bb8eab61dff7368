// Reads a collection of any shape and form in pieces of a bounded size. See collections/container.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>

#include "collections/container.h"

namespace armazem {

struct WalkRequest {
  static constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max();

  // The first piece has the cursor 0. Except in a hash or a set, it is the number of members that were passed.
  std::uint64_t cursor = 0;
  Direction direction = Direction::forward;  // A hash or set has no order, and ignores it.
  // The piece ends after the member that reaches one of these limits.
  std::size_t members_max = unlimited;
  std::size_t bytes_max = unlimited;  // These are the bytes of the flat form.
  std::size_t loaded_bytes_max = unlimited;  // See Workspace::loaded_bytes.
  bool only_entries = false;  // It leaves out the state and the groups of a stream, which can only be walked forward.
};

struct WalkedMembers {
  Collection members;
  std::size_t bytes = 0;  // The members have this size in the flat form.
  std::optional<std::uint64_t> next;  // It is the cursor of the next piece, unless this is the last.
  std::uint64_t count = 0;  // The whole collection has this many members, or the stream this many entries.
};

// Returns nullopt if the key does not hold a collection. A small hash or set is one piece, as in HSCAN, so that a member
// that is there all the time is found whatever else is added or removed.
[[nodiscard]] std::optional<WalkedMembers> walk_members(TransactionView& view, std::size_t key,
                                                        const WalkRequest& request);

// Takes members that a forward walk has found.
[[nodiscard]] Value encode_walked(Collection members, Shape shape);

// Returns the value of a live key, and for a head the flat form of its collection. Returns nullopt if that has more than
// `bytes_max`; no more than about that much is read.
[[nodiscard]] std::optional<Value> assembled_value(TransactionView& view, std::size_t key, std::size_t bytes_max);

}  // namespace armazem
