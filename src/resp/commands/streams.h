// What the commands of streams have in common.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "collections/stream.h"
#include "resp/commands/call.h"
#include "resp/commands/collections.h"
#include "resp/commands/command.h"

namespace armazem::resp {

inline constexpr std::string_view invalid_stream_id = "ERR Invalid stream ID specified as stream command argument";
inline constexpr std::string_view no_such_stream = "ERR no such key";
// A delivery changes a pending entry and the index, after it has looked for an older one.
inline constexpr std::size_t delivery_work = 3 * Tree::operation_work;

// ---- ids

// Reads "1-2", or "1" with the given sequence number.
[[nodiscard]] std::optional<StreamId> parse_stream_id(std::string_view argument, std::uint64_t sequence = 0);

// ---- If these return nullopt or false, they have answered with an error, or a limit is exceeded.

[[nodiscard]] std::optional<StreamId> id_in(Call& call, std::string_view argument);
[[nodiscard]] std::optional<std::vector<StreamId>> ids_in(Call& call, Arguments arguments);
// These also take "-" and "+".
[[nodiscard]] std::optional<StreamId> bound_in(Call& call, std::string_view argument, std::uint64_t sequence = 0);
// A bound that begins with "(" is excluded.
[[nodiscard]] std::optional<IdRange> range_in(Call& call, std::string_view first, std::string_view last);
// Any other argument gets this error.
[[nodiscard]] std::optional<std::int64_t> integer_in(Call& call, std::string_view argument,
                                                     std::string_view error = not_an_integer);

// Checks the name of a new group or consumer.
[[nodiscard]] bool name_fits(Call& call, std::string_view name);
// The key is the argument 1, and the group the argument 2.
[[nodiscard]] std::optional<StreamGroup> group_of_command(Call& call, Stream& stream);
// The key is the argument 2, and the group the argument 3.
[[nodiscard]] std::optional<StreamGroup> group_of_subcommand(Call& call, Stream& stream);

// ---- groups

[[nodiscard]] std::string no_key_or_group_error(std::string_view key, std::string_view group);
[[nodiscard]] std::string subcommand_syntax_error(std::string_view command, std::string_view subcommand);

enum class ConsumerUse : std::uint8_t {
  named,  // This changes no consumer that exists.
  in_vain,  // It got nothing. If it exists, the stream stays as it is (commands/poll_times.h).
  seen,
  active,  // It got a pending entry.
};
// Creates the consumer or updates its times. Returns whether it is new. `call.key(key)` is the stream.
bool note_consumer(Call& call, Stream& stream, std::string_view group, std::string_view name, ConsumerUse use,
                   std::size_t key = 0);
// Returns how long ago that was. The clock may have gone back.
[[nodiscard]] std::uint64_t idle_since(const Call& call, std::uint64_t time_ms) noexcept;

// ---- answers

void reply_id(Call& call, StreamId id);
// An entry that no longer exists has no fields.
void reply_entry(Call& call, const StreamEntry& entry);
// These answer with an array.
void reply_entries(Call& call, Stream& stream, RankRange ranks, Direction direction = Direction::forward);
void reply_entries(Call& call, Stream& stream, std::span<const StreamId> ids);
void reply_ids(Call& call, std::span<const StreamId> ids);

}  // namespace armazem::resp
