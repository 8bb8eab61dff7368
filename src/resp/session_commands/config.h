// The subcommands of CONFIG. Their rows are in server.cc.
#pragma once

#include "resp/commands/command.h"
#include "resp/session/session.h"

namespace armazem::resp {

void config_get(Session& session, Arguments arguments, Reply& reply);
Task<void> config_set(Session& session, Arguments arguments, Reply& reply);

// Inside MULTI, CONFIG SET only adds to Session::queued_settings. The connection applies them after the EXEC has
// succeeded, and before it sends the answer. That returns false if the store has failed.
[[nodiscard]] bool may_queue_config_set(Arguments arguments);
void config_set_in_exec(Session& session, Arguments arguments, Reply& reply);
Task<bool> apply_queued_settings(Session& session);

}  // namespace armazem::resp
