// The checks of a request before its body is read. Each `admit_` function is named by rows of routes.cc, checks the
// row's right, and fills what the handler needs from path, query and headers.
//
// Thread rule: any thread.
#pragma once

#include <optional>

#include "access/addresses.h"
#include "access/key_ring.h"
#include "core/hybrid_clock.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

// The key is in the path.
[[nodiscard]] std::optional<Problem> admit_key(Request& request, Right right, HybridClock& clock);
// Checks that the client has the right on some key. The handler checks it on the key that the body names.
[[nodiscard]] std::optional<Problem> admit_key_in_body(Request& request, Right right, HybridClock& clock);
// The prefix or the key is in the query.
[[nodiscard]] std::optional<Problem> admit_prefix(Request& request, Right right, HybridClock& clock);
[[nodiscard]] std::optional<Problem> admit_prefix_delete(Request& request, Right right, HybridClock& clock);
[[nodiscard]] std::optional<Problem> admit_operation(Request& request, Right right, HybridClock& clock);
// Checks no right: the handler checks that of each operation.
[[nodiscard]] std::optional<Problem> admit_batch(Request& request, Right right, HybridClock& clock);
// For a right of the whole server.
[[nodiscard]] std::optional<Problem> admit_to_server(Request& request, Right right, HybridClock& clock);

[[nodiscard]] std::optional<Problem> check_host(const RequestHead& head, const HostNames& names);

}  // namespace armazem::http
