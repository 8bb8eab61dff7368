// The table of commands. A row has all the rules of its command: the planner, scripts, COMMAND and the list in
// docs/reference/redis-commands.md read them there. Each family of commands has its rows in its own file.
#pragma once

#include <boost/container/small_vector.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "resp/protocol/request_parser.h"

namespace armazem::resp {

class Call;
class Session;
class Reply;

// What a command needs of a key: permissions, and whether the store must load the value.
using Needs = std::uint8_t;
namespace needs {
inline constexpr Needs sight = 1;  // the permission `read`
inline constexpr Needs write = 2;
inline constexpr Needs removal = 4;  // the permission `delete`
inline constexpr Needs value = 8;
inline constexpr Needs overwrite = 16 | write;  // See DeclaredKey::is_overwritten.
inline constexpr Needs read = sight | value;
inline constexpr Needs part = 32 | read;  // See DeclaredKey::reads_part.
inline constexpr Needs edit = write | value;
inline constexpr Needs update = read | write;  // The answer reveals the value.
}  // namespace needs

// The positions of the keys among the arguments, as COMMAND reports them.
struct KeyPositions {
  int first = 0;  // It is 0 if no key has a fixed position.
  int last = 0;  // A negative position counts from the end.
  int step = 0;
  Needs of_first = 0;
  Needs of_others = 0;
};
[[nodiscard]] constexpr KeyPositions one_key(Needs wanted) noexcept { return {1, 1, 1, wanted}; }
[[nodiscard]] constexpr KeyPositions two_keys(Needs first, Needs second) noexcept { return {1, 2, 1, first, second}; }
[[nodiscard]] constexpr KeyPositions all_keys(Needs each) noexcept { return {1, -1, 1, each, each}; }

struct KeyUse {
  std::size_t argument = 0;
  Needs needs = 0;
  std::optional<int> database = {};  // Without one, the key is in the connection's database.
};
using KeyUses = boost::container::small_vector<KeyUse, 2>;

// The rules of a command. No code compares a command's name to find them.
using Flags = std::uint32_t;
namespace flags {
// It writes, although `keys` does not show it: its keys come only from `adjust_keys`, from a script or from a scan.
// Without this flag it would run on a snapshot.
inline constexpr Flags writes = 1 << 0;
// It runs the script that its first argument gives.
inline constexpr Flags script = 1 << 1;
// That argument is the script's digest, not its source.
inline constexpr Flags names_script = 1 << 2;
// It is allowed without an API key.
inline constexpr Flags before_auth = 1 << 3;
// It may change the API key, so earlier commands must finish first: they count against the old key's limits.
inline constexpr Flags changes_api_key = 1 << 4;
// It changes the ConnectionChoices. Inside MULTI, that lasts only if EXEC succeeds.
inline constexpr Flags changes_connection = 1 << 5;
// It runs at once, also between MULTI and EXEC.
inline constexpr Flags not_queued = 1 << 6;
// It is refused between MULTI and EXEC.
inline constexpr Flags not_in_multi = 1 << 7;
// It runs the commands that MULTI has queued.
inline constexpr Flags runs_queue = 1 << 8;
// It may wait for a change of its keys (commands/blocking.h).
inline constexpr Flags blocks = 1 << 9;
// It leaves what it finds for others, so a change wakes all who wait with it.
inline constexpr Flags wakes_all = 1 << 10;
// It waits only for its first key.
inline constexpr Flags waits_for_first_key = 1 << 11;
// Its answer has the only copy of what it takes, so that stays in the store until the client has it.
inline constexpr Flags hands_over = 1 << 12;
// It is of the third kind, but uses no key, and DISCARD has nothing to undo. So it runs when MULTI queues it, and EXEC
// gives its answer.
inline constexpr Flags runs_when_queued = 1 << 13;
// It sends a message to the channel that its first argument names, which needs the permission `write`.
inline constexpr Flags publishes = 1 << 14;
// It is allowed on a connection that speaks RESP2 and has subscriptions.
inline constexpr Flags while_subscribed = 1 << 15;
// It removes members, and its client may then have the only copy. ZREM counts, because clients claim a job with it.
inline constexpr Flags pops = 1 << 16;
// It removes a range. That counts as a pop in a script, and in a transaction that only reads besides.
inline constexpr Flags trims = 1 << 17;
// It removes, moves or claims members in another way.
inline constexpr Flags removes = 1 << 18;
// It acknowledges or takes over pending entries of a stream, which a worker may do also at `maxmemory`.
inline constexpr Flags follows_up = 1 << 19;
}  // namespace flags

// An arity counts the arguments with the command's name. A negative one means at least that many.
[[nodiscard]] constexpr bool fits_arity(int arity, std::size_t arguments) noexcept {
  return arity >= 0 ? arguments == static_cast<std::size_t>(arity) : arguments >= static_cast<std::size_t>(-arity);
}

// Its members mean the same as those of Command. Its function gets all arguments, with both names.
struct Subcommand {
  std::string_view name;
  int arity = 0;
  std::string_view usage = {};  // HELP shows this line, unless it is empty.
  void (*on_session)(Session&, Arguments, Reply&) = nullptr;
  Task<void> (*exclusive)(Session&, Arguments, Reply&) = nullptr;
  Flags flags = 0;
  void (*on_data)(Call&) = nullptr;  // Beside one of the other functions, it is for scripts.
  // One with `exclusive` is queued by MULTI if this returns true. EXEC then calls `on_session`.
  bool (*may_queue)(Arguments) = nullptr;
};

struct Command {
  std::string_view name;  // It is in lower case.
  int arity = 0;
  KeyPositions keys = {};

  // A command has one of three kinds of function. The first is a pure function of its keys' records. It runs in a
  // transaction, with its neighbours in the pipeline.
  void (*on_data)(Call&) = nullptr;
  // The second concerns the connection or the server. It runs as soon as it is planned.
  void (*on_session)(Session&, Arguments, Reply&) = nullptr;
  // The third makes its own calls to the store, while no other command of the connection runs.
  Task<void> (*exclusive)(Session&, Arguments, Reply&) = nullptr;

  // A command of the third kind can run inside MULTI and scripts if it has this function, too.
  void (*in_transaction)(Call&) = nullptr;
  // A script has no session. It calls this in place of a function that needs one.
  void (*in_script)(Call&) = nullptr;
  // This is awaited before the function of the second kind, after all earlier commands of the connection.
  Task<void> (*prepare)(Session&, Arguments) = nullptr;
  // This runs instead on a connection that speaks RESP2 and has subscriptions.
  void (*on_subscriber)(Session&, Arguments, Reply&) = nullptr;

  // Adds keys, or changes their needs, if these depend on the arguments. It gets the uses that `keys` describes.
  void (*adjust_keys)(Arguments, KeyUses&) = nullptr;
  // Returns the beginnings of the names that it opens while it runs. It needs `read` for all names that begin so.
  std::vector<std::string_view> (*read_prefixes)(Arguments) = nullptr;
  Flags flags = 0;
  // The command's function runs them with commands/subcommands.h.
  std::span<const Subcommand> subcommands = {};

  // The table fills in these two.
  std::string_view family = {};
  std::size_t index = 0;

  [[nodiscard]] bool takes(std::size_t arguments) const noexcept { return fits_arity(arity, arguments); }
  [[nodiscard]] bool has(Flags flag) const noexcept { return (flags & flag) != 0; }
  // Also looks at the row of the subcommand that the arguments name.
  [[nodiscard]] bool has(Flags flag, Arguments arguments) const noexcept;
  [[nodiscard]] bool has_keys() const noexcept { return keys.first != 0 || adjust_keys != nullptr; }
  // Returns the function that runs it on a TransactionView, or null.
  [[nodiscard]] decltype(on_data) on_view() const noexcept { return on_data != nullptr ? on_data : in_transaction; }
  // Returns the function that a script calls, or null.
  [[nodiscard]] decltype(on_data) for_script() const noexcept {
    return in_script != nullptr || runs_script() ? in_script : on_view();
  }
  [[nodiscard]] bool runs_script() const noexcept { return has(flags::script); }
  [[nodiscard]] bool writes() const noexcept {
    return has(flags::writes) || ((keys.of_first | keys.of_others) & (needs::write | needs::removal)) != 0;
  }
  // Returns the function of the third kind that runs this call, or null. A subcommand may have one on its own.
  [[nodiscard]] decltype(exclusive) exclusive_for(Arguments arguments) const noexcept;
  // Returns true if MULTI can queue this call, although it is of the third kind.
  [[nodiscard]] bool has_form_for_exec(Arguments arguments) const;
  // The number of arguments must fit.
  [[nodiscard]] KeyUses key_uses(Arguments arguments) const;
  // The name may be in any letter case. Returns null if there is no such subcommand.
  [[nodiscard]] const Subcommand* find_subcommand(std::string_view given) const noexcept;
};

[[nodiscard]] std::span<const Command> all_commands();
// The name may be in any letter case. Returns null if there is no such command.
[[nodiscard]] const Command* find_command(std::string_view name);

[[nodiscard]] std::string unknown_command_error(Arguments arguments);
[[nodiscard]] std::string arity_error(std::string_view name);

// The families.
[[nodiscard]] std::span<const Command> string_commands();
[[nodiscard]] std::span<const Command> subsequence_commands();
[[nodiscard]] std::span<const Command> bitmap_commands();
[[nodiscard]] std::span<const Command> hyperloglog_commands();
[[nodiscard]] std::span<const Command> place_commands();
[[nodiscard]] std::span<const Command> place_search_commands();
[[nodiscard]] std::span<const Command> sort_commands();
[[nodiscard]] std::span<const Command> key_commands();
[[nodiscard]] std::span<const Command> keyspace_commands();
[[nodiscard]] std::span<const Command> hash_commands();
[[nodiscard]] std::span<const Command> set_commands();
[[nodiscard]] std::span<const Command> set_combination_commands();
[[nodiscard]] std::span<const Command> list_commands();
[[nodiscard]] std::span<const Command> sorted_set_commands();
[[nodiscard]] std::span<const Command> sorted_set_range_commands();
[[nodiscard]] std::span<const Command> sorted_set_combination_commands();
[[nodiscard]] std::span<const Command> stream_commands();
[[nodiscard]] std::span<const Command> stream_read_commands();
[[nodiscard]] std::span<const Command> stream_group_commands();
[[nodiscard]] std::span<const Command> pending_entry_commands();
[[nodiscard]] std::span<const Command> stream_info_commands();
[[nodiscard]] std::span<const Command> pubsub_commands();
[[nodiscard]] std::span<const Command> transaction_commands();
[[nodiscard]] std::span<const Command> script_commands();
[[nodiscard]] std::span<const Command> connection_commands();
[[nodiscard]] std::span<const Command> server_commands();
[[nodiscard]] std::span<const Command> info_commands();
[[nodiscard]] std::span<const Command> diagnostic_commands();

}  // namespace armazem::resp
