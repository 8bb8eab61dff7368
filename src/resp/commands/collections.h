// What the commands of the five kinds of collection have in common.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "collections/list.h"
#include "collections/members.h"
#include "collections/sorted_set.h"
#include "collections/stream.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"

namespace armazem::resp {

inline constexpr std::string_view must_be_positive = "ERR value is out of range, must be positive";

// ---- These open the command's key `i`. If they return nullopt, they have answered or a limit is exceeded.

[[nodiscard]] std::optional<Members> members_of(Call& call, Shape shape, std::size_t i = 0);
[[nodiscard]] std::optional<List> list_of(Call& call, std::size_t i = 0);
[[nodiscard]] std::optional<SortedSet> sorted_set_of(Call& call, std::size_t i = 0);
[[nodiscard]] std::optional<Stream> stream_of(Call& call, std::size_t i = 0);

// ---- These have answered with an error if they return false or nullopt.

// Checks each against --value-max.
[[nodiscard]] bool elements_fit(Call& call, Arguments elements);
// Replaces the command's first key, and answers with the number of members.
void store_result(Call& call, Shape shape, Collection members);

// Reads a number that is not negative. Any other argument gets this error.
[[nodiscard]] std::optional<std::uint64_t> count_in(Call& call, std::string_view argument, std::string_view error);
// Reads a number whose negative is one, too.
[[nodiscard]] std::optional<std::int64_t> signed_count_in(Call& call, std::string_view argument);

// Returns the range from `first` to `last`, which count from the end if they are negative.
[[nodiscard]] RankRange range_between(std::int64_t first, std::int64_t last, std::uint64_t size) noexcept;
// Returns the range of at most `count` members at the end where a walk in this direction begins.
[[nodiscard]] RankRange range_at_end(Direction direction, std::uint64_t count, std::uint64_t size) noexcept;

// ---- commands that say how many keys follow

// Adds them, unless the number at `count_at` is wrong.
void add_counted_keys(Arguments arguments, std::size_t count_at, Needs each, KeyUses& uses);

// These are the arguments of LMPOP and ZMPOP.
struct MultiPop {
  Direction direction = Direction::forward;
  std::uint64_t count = 1;
};
void keys_of_multi_pop(Arguments arguments, KeyUses& uses);
void keys_of_blocking_multi_pop(Arguments arguments, KeyUses& uses);
// The number of keys is the argument `count_at`.
[[nodiscard]] std::optional<MultiPop> parse_multi_pop(Call& call, std::string_view front, std::string_view back,
                                                      std::size_t count_at = 1);

// ---- answers

// Redis keeps a small set of integers in numeric order, and programs rely on that.
void sort_if_few_integers(Collection& members);
// Answers with the names, after the header of an array or a set.
void reply_names(Call& call, const Collection& members);
void reply_score(Call& call, double score);
// Answers with an array of names and values, in pairs or flat. The values of a sorted set are scores.
void reply_with_values(Call& call, const Collection& members, Shape shape, bool in_pairs);

// ---- whole commands for hashes, sets and sorted sets

void count_members(Call& call, Shape shape);
void has_member(Call& call, Shape shape);
void remove_members(Call& call, Shape shape);
void scan_members(Call& call, Shape shape);
// `with_values` is the keyword that asks for them. It is empty for a set.
void random_members(Call& call, Shape shape, std::string_view with_values);

}  // namespace armazem::resp
