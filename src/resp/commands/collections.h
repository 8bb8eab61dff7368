// What hashes and sets have in common.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "resp/commands/call.h"

namespace armazem::resp {

// HLEN and SCARD, HEXISTS and SISMEMBER, HDEL and SREM, HSCAN and SSCAN.
void count_members(Call& call, Shape shape);
void has_member(Call& call, Shape shape);
void remove_members(Call& call, Shape shape);
// A collection is one record, so it is always one page.
void scan_members(Call& call, Shape shape);

// The count of HRANDFIELD or SRANDMEMBER. nullopt: it has answered with an error.
[[nodiscard]] std::optional<std::int64_t> random_count(Call& call);
// Different ones, as far as there are any; with a negative count, that many with repetitions.
[[nodiscard]] Collection pick_members(const Collection& members, std::int64_t count);
// The names, after the header of an array or a set.
void reply_names(Call& call, const Collection& members);

}  // namespace armazem::resp
