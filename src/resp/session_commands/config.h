// The subcommands of CONFIG. Their rows are in server.cc.
#pragma once

#include "resp/commands/command.h"
#include "resp/session/session.h"

namespace armazem::resp {

void config_get(Session& session, Arguments arguments, Reply& reply);
Task<void> config_set(Session& session, Arguments arguments, Reply& reply);

}  // namespace armazem::resp
