// Runs the flush of a SQL store for the client that has asked for it.
//
// Thread rule: the connection's loop.
#pragma once

#include <vector>

#include "core/key_range.h"
#include "resp/commands/command.h"
#include "resp/session/session.h"

namespace armazem::resp {

Task<void> flush_in_pages(Session& session, std::vector<KeyRange> ranges, Reply& reply);

}  // namespace armazem::resp
