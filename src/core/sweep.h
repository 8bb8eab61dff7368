// How a record ends: its expiry is announced, its value is released, and its tombstone is removed.
//
// Each store has one index of what is due, ordered by a number, the record's *place*. The place is a lane and a time.
// Announcing destroys nothing, so it follows the store's clock, as reads do. Releasing and removing follow the trusted
// time, which does not jump with that clock (core/clock_guard.h).
//
// The same index holds the pages that no collection needs any more. The sweep removes such a page and gives its children
// a place, in one commit. So a tree of any size goes in small steps, and each of its pages has an owner after a crash.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "core/key.h"
#include "core/record.h"

namespace armazem {

enum class Lane : std::uint8_t {
  retention,  // removed `--retention` after this time. Earlier programs put values with a time to live here, too
  expiry,  // announced at this time
  release,  // released or removed at this trusted time
};

inline constexpr int lane_shift = 60;
inline constexpr std::uint64_t lane_time_max = (std::uint64_t{1} << lane_shift) - 1;

[[nodiscard]] constexpr std::uint64_t place_in(Lane lane, std::uint64_t ms) noexcept {
  return static_cast<std::uint64_t>(lane) << lane_shift | std::min(ms, lane_time_max);
}

[[nodiscard]] constexpr Lane lane_of(std::uint64_t place) noexcept { return static_cast<Lane>(place >> lane_shift); }

// Returns whether the sweep has announced the expiry of a value that has this place.
[[nodiscard]] constexpr bool is_announced_at(std::uint64_t place) noexcept { return lane_of(place) == Lane::release; }

// Where a write puts the record; nullopt: it stays for ever.
[[nodiscard]] std::optional<std::uint64_t> place_of(std::string_view key, const Record& record) noexcept;

// Returns whether it is the tombstone of a delete that no client can repeat or ask for, as those of Redis commands are.
// Nothing happens to it but its removal after the retention, so a store may do without its place.
[[nodiscard]] bool is_anonymous_delete(std::string_view key, const Record& record) noexcept;

[[nodiscard]] constexpr std::uint64_t place_of_dropped_page(std::uint64_t now_ms) noexcept {
  return place_in(Lane::release, now_ms);
}

// Returns the pages that are dropped with this value.
[[nodiscard]] std::vector<Key> root_pages_of(const Value& value);

// The wall-clock millisecond from which retention counts: the delete of a tombstone, the expiry of a record that has
// one; nullopt for records that stay. Never before the record's own version: purge must not remove a record whose
// newest version lies at or above the purge horizon, or a redelivery of it would find nothing and be applied twice.
[[nodiscard]] std::optional<std::uint64_t> retention_start_ms(const Record& record) noexcept;

struct SweepTime {
  std::uint64_t now_ms = 0;  // the store's clock
  std::uint64_t trusted_ms = 0;  // not after it
  bool has_queue = true;  // an older write of a key may still arrive
};

// Places from `first` to `last`, both included.
struct PlaceRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
};
[[nodiscard]] constexpr PlaceRange due_in(Lane lane, SweepTime time) noexcept {
  // In the first lane, only what an earlier program wrote lies in the future. The sweep moves it to its place.
  if (lane == Lane::retention) return {place_in(lane, time.now_ms + 1), place_in(lane, lane_time_max)};
  return {place_in(lane, 0), place_in(lane, lane == Lane::expiry ? time.now_ms : time.trusted_ms)};
}

// How long a place of `due_in` has been due.
[[nodiscard]] constexpr std::uint64_t lag_of(std::uint64_t place, SweepTime time) noexcept {
  return lane_of(place) == Lane::retention ? 0 : due_in(lane_of(place), time).last - place;
}

struct Swept {
  enum class Action : std::uint8_t {
    keep,
    release,  // the record has become a tombstone, with the version and the history that it had
    remove,
  };
  Action action = Action::keep;
  std::optional<std::uint64_t> announced_at_ms = {};  // the change log gets this expiry
  std::optional<std::uint64_t> place = {};  // its next one; nullopt: this one was outdated, or the record goes
  std::vector<Key> dropped_pages = {};  // These get `place_of_dropped_page` of the trusted time.
  std::vector<Key> removed_pages = {};
};

// Decides about a record that was found at a place of `due_in`. The bytes of its value may be left out, unless it has
// ValueForm::paged.
[[nodiscard]] Swept sweep(std::string_view key, Record& record, std::uint64_t place, SweepTime time);

}  // namespace armazem
