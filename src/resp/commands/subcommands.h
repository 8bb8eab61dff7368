// Runs the subcommand that a command's first argument names, by the rows in Command::subcommands. The errors for an
// unknown subcommand and for a wrong number of arguments come from here, and so does the answer to HELP.
#pragma once

#include "resp/commands/command.h"

namespace armazem::resp {

// These are functions for a command's row. There must be an argument after the command's name.
void run_subcommand(Session& session, Arguments arguments, Reply& reply);
void run_data_subcommand(Call& call);
Task<void> run_exclusive_subcommand(Session& session, Arguments arguments, Reply& reply);

// It adds the argument 2, which HELP does not have.
template <Needs wanted>
void key_of_subcommand(Arguments arguments, KeyUses& uses) {
  if (arguments.size() > 2) uses.push_back({2, wanted});
}

}  // namespace armazem::resp
