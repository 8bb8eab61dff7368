// Finds objects in a chain by bisection, because a week has 600,000 of them and there is no index.
//
// A missing or damaged object is data_damaged. The searches step over such objects, and fail at all other errors.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

using FoundHead = Result<std::optional<ObjectHead>>;

[[nodiscard]] Result<ObjectHead> read_head(Bucket& bucket, std::uint64_t number);
// The same, with nullopt for an object that is missing or damaged.
[[nodiscard]] FoundHead find_head(Bucket& bucket, std::uint64_t number);

// Returns the lowest number, or 0 for an empty archive.
[[nodiscard]] Result<std::uint64_t> oldest_number(Bucket& bucket);
// Tells `oldest_number` that all lower numbers were removed. A list across their delete markers can take minutes.
[[nodiscard]] Result<void> note_oldest_number(Bucket& bucket, std::uint64_t number);
// Returns the highest number, or `above` if no object has a higher one.
[[nodiscard]] Result<std::uint64_t> newest_number(Bucket& bucket, std::uint64_t above = 0);

// These look at the objects from `low` to `high`, both included.
[[nodiscard]] FoundHead first_head(Bucket& bucket, std::uint64_t low, std::uint64_t high);
[[nodiscard]] FoundHead last_head(Bucket& bucket, std::uint64_t low, std::uint64_t high);
// `holds` must be true up to some object, and false after it.
[[nodiscard]] FoundHead last_head_where(Bucket& bucket, std::uint64_t low, std::uint64_t high,
                                        const std::function<bool(const ObjectHead&)>& holds);

// Returns the last object that is not from after this time. If the clock has shown the time twice, a mark with exactly
// this time counts, and otherwise the later one.
[[nodiscard]] FoundHead head_at_time(Bucket& bucket, std::uint64_t low, std::uint64_t high, std::uint64_t time_ms);

}  // namespace armazem::archive
