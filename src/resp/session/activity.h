// What CLIENT LIST shows of a connection, besides its session's choices. The connection and the planner keep it current.
#pragma once

#include <cstdint>
#include <string>

#include "core/time.h"
#include "resp/commands/command.h"

namespace armazem::resp {

struct Activity {
  int descriptor = -1;
  std::uint16_t peer_port = 0;
  std::uint16_t local_port = 0;
  std::string local_host;
  MonotonicTime accepted;
  MonotonicTime last_input;
  const Command* command = nullptr;  // It is the last one, or null if that was unknown.
  const Subcommand* subcommand = nullptr;
  bool is_blocked = false;
  bool is_killed = false;

  void note(const Command* last, Arguments arguments) noexcept {
    command = last;
    const bool has_subcommand = last != nullptr && !last->subcommands.empty() && arguments.size() > 1;
    subcommand = has_subcommand ? last->find_subcommand(arguments[1]) : nullptr;
  }
};

}  // namespace armazem::resp
