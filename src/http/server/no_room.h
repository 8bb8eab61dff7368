// The budgets of server/clients.h for HTTP: what an answer holds of them, and the problem when one is used up.
#pragma once

#include <cstddef>
#include <optional>

#include "async/task.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"
#include "server/memory_budget.h"

namespace armazem::http {

[[nodiscard]] Problem no_room_problem(ProblemType type, NoRoom no_room);

// Counts an answer that holds this number of bytes now. A problem when there is no room for them.
[[nodiscard]] std::optional<Problem> count_answer(const Request& request, std::size_t bytes);
// The same before such an answer is made into JSON, which takes up to 10 ms per MiB: other clients go first.
[[nodiscard]] Task<std::optional<Problem>> prepare_answer(const Request& request, std::size_t bytes);
[[nodiscard]] Problem no_room_for_answer(const MemoryShare& refused);

}  // namespace armazem::http
