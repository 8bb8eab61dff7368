// The subcommands of CLIENT that describe or end connections.
#pragma once

#include "resp/commands/command.h"

namespace armazem::resp {

void client_info(Session& session, Arguments arguments, Reply& reply);
Task<void> client_list(Session& session, Arguments arguments, Reply& reply);
Task<void> client_kill(Session& session, Arguments arguments, Reply& reply);
Task<void> client_unblock(Session& session, Arguments arguments, Reply& reply);

}  // namespace armazem::resp
