// Runs the flush of a SQL store for the client that has asked for it.
//
// Thread rule: the connection's loop.
#pragma once

#include <vector>

#include "core/key_range.h"
#include "resp/commands/command.h"
#include "resp/session/session.h"

namespace armazem::resp {

// Answers a flush that could not begin. If its client has gone, the commands behind it do not run.
void refuse_flush(Session& session, const Error& error, Reply& reply);

Task<void> flush_in_pages(Session& session, std::vector<KeyRange> ranges, Reply& reply);

}  // namespace armazem::resp
