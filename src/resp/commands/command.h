// The table of commands. A row has all that is to know about a command: the planner, scripts, COMMAND and the list in
// docs/reference/redis-commands.md read it. Each family of commands has its rows in its own file.
#pragma once

#include <boost/container/small_vector.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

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
inline constexpr Needs edit = write | value;
inline constexpr Needs update = read | write;  // its answer tells of the value
}  // namespace needs

// Where the keys are among the arguments, as COMMAND says it.
struct KeyPositions {
  int first = 0;  // 0: it has no keys
  int last = 0;  // negative: from the end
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
  std::optional<int> database = {};  // nullopt: the connection's
};
using KeyUses = boost::container::small_vector<KeyUse, 2>;

struct Command {
  std::string_view name;  // in lower case
  int arity = 0;  // arguments with the name; negative: at least that many
  KeyPositions keys = {};

  // Exactly one of these three:
  // A pure function of its keys' records. It runs in a transaction, with its neighbours in the pipeline.
  void (*on_data)(Call&) = nullptr;
  // About the connection or the server. It runs at once.
  void (*on_session)(Session&, Arguments, Reply&) = nullptr;
  // It asks the store by itself, after all earlier commands. Not inside MULTI.
  Task<void> (*alone)(Session&, Arguments, Reply&) = nullptr;

  // For keys, or needs, that depend on the arguments. It gets the uses of `keys`.
  void (*adjust_keys)(Arguments, KeyUses&) = nullptr;
  enum class Role : std::uint8_t {
    ordinary,
    before_auth,  // allowed without an API key
    controls_multi,  // is not queued
    script,  // runs a script that may write
    read_only_script,
  };
  Role role = Role::ordinary;

  // Filled in by the table.
  std::string_view family = {};
  std::size_t index = 0;

  [[nodiscard]] bool takes(std::size_t arguments) const noexcept {
    return arity >= 0 ? arguments == static_cast<std::size_t>(arity) : arguments >= static_cast<std::size_t>(-arity);
  }
  [[nodiscard]] bool runs_script() const noexcept { return role == Role::script || role == Role::read_only_script; }
  [[nodiscard]] bool writes() const noexcept {
    return role == Role::script || ((keys.of_first | keys.of_others) & (needs::write | needs::removal)) != 0;
  }
  // The number of arguments must fit.
  [[nodiscard]] KeyUses key_uses(Arguments arguments) const;
};

[[nodiscard]] std::span<const Command> all_commands();
// In any letter case. Null: there is none.
[[nodiscard]] const Command* find_command(std::string_view name);

[[nodiscard]] std::string unknown_command_error(Arguments arguments);
[[nodiscard]] std::string unknown_subcommand_error(Arguments arguments);
[[nodiscard]] std::string arity_error(std::string_view name);

// The families.
[[nodiscard]] std::span<const Command> string_commands();
[[nodiscard]] std::span<const Command> key_commands();
[[nodiscard]] std::span<const Command> keyspace_commands();
[[nodiscard]] std::span<const Command> hash_commands();
[[nodiscard]] std::span<const Command> set_commands();
[[nodiscard]] std::span<const Command> transaction_commands();
[[nodiscard]] std::span<const Command> script_commands();
[[nodiscard]] std::span<const Command> connection_commands();
[[nodiscard]] std::span<const Command> server_commands();

}  // namespace armazem::resp
