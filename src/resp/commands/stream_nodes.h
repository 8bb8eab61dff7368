// With "~", Redis trims a stream by whole nodes. This finds where its nodes would end, so that as many entries stay here.
// Trimming in steps also spares most appends the writing of the oldest pages.
#pragma once

#include <cstdint>

#include "collections/stream.h"

namespace armazem::resp {

inline constexpr std::uint64_t node_entries_max = 100;

// Returns how many of the oldest `count` entries fill whole nodes. The stream has more than that.
[[nodiscard]] std::uint64_t entries_in_whole_nodes(Stream& stream, std::uint64_t count);

}  // namespace armazem::resp
