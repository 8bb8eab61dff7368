// The subcommands of CLIENT that concern tracking. tracking_hub.h describes how it works.
#pragma once

#include "resp/session/session.h"

namespace armazem::resp {

Task<void> client_tracking(Session& session, Arguments arguments, Reply& reply);
void client_caching(Session& session, Arguments arguments, Reply& reply);
void client_getredir(Session& session, Arguments arguments, Reply& reply);
void client_trackinginfo(Session& session, Arguments arguments, Reply& reply);

}  // namespace armazem::resp
