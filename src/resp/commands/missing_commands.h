// The commands that Redis, Valkey or their modules have and this server lacks, and what to do instead.
#pragma once

#include <optional>
#include <string_view>

#include "resp/protocol/request_parser.h"

namespace armazem::resp {

// Its texts are constants of the program.
struct MissingCommand {
  std::string_view command;  // All commands of a module have one name, such as "json.*".
  std::string_view subcommand;  // It is empty if the whole command is missing.
  std::string_view remedy;  // It is empty if clients only try the command, and do without it.
  bool error_has_remedy = false;  // Other errors have the words of Redis, which clients look for.
};

[[nodiscard]] std::optional<MissingCommand> find_missing_command(Arguments arguments) noexcept;

}  // namespace armazem::resp
