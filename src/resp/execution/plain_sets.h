// Makes one step of a pipeline that has only SETs without options (ports/overwrites.h). If the store does not take it, it
// becomes the steps that the planner would have made.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <string_view>

#include "resp/execution/run.h"
#include "resp/session/session.h"

namespace armazem::resp {

// `input` begins with a request, and `run` is empty. Returns the bytes that it has used, or 0.
[[nodiscard]] std::size_t plan_plain_sets(Session& session, std::string_view input, std::size_t sets_max, Run& run);

// Call it when the store has run such a step without any effect.
void plan_sets_singly(Session& session, Run& run);

}  // namespace armazem::resp
