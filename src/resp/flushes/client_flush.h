// Ties a flush to the client that has asked for it.
//
// Thread rule: the connection's loop.
#pragma once

#include <vector>

#include "core/key_range.h"
#include "resp/commands/command.h"
#include "resp/session/session.h"

namespace armazem::resp {

// Answers a flush that could not begin. The commands after it do not run if its client has gone.
void refuse_flush(Session& session, const Error& error, Reply& reply);

// Runs the flush of a SQL store.
Task<void> flush_in_pages(Session& session, std::vector<KeyRange> ranges, Reply& reply);

}  // namespace armazem::resp
