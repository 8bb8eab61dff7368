// What a client may send to protect its data, and the server does not obey. Ignoring it would change more, or something
// else, than the client wants. So the request is refused.
#pragma once

#include <optional>

#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

// For /store, /store/{key} and /batch. The route and the query must be set.
[[nodiscard]] std::optional<Problem> refuse_what_is_not_obeyed(const Request& request);

}  // namespace armazem::http
