// The memory that an answer over HTTP holds, and the problem when a limit is used up. Such an answer does not wait for memory.
#pragma once

#include <cstddef>
#include <optional>

#include "admission/permit.h"
#include "async/task.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

[[nodiscard]] Problem no_room_problem(ProblemType type, NoRoom no_room);

// Counts an answer that holds this number of bytes now. A problem when there is no room for them.
[[nodiscard]] std::optional<Problem> count_answer(const Request& request, std::size_t bytes);
// The same before such an answer is made into JSON, which takes up to 10 ms per MiB: other clients go first.
[[nodiscard]] Task<std::optional<Problem>> prepare_answer(const Request& request, std::size_t bytes);
[[nodiscard]] Problem no_room_for_answer(const admission::Permit& refused);

}  // namespace armazem::http
