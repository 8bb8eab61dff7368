// What a server says about itself in its reply to INFO. A server that is no cluster has no other source for it.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/result.h"

namespace armazem::redis {

[[nodiscard]] bool is_single_server(std::string_view info);
// Returns the random name that the server's process has drawn at its start.
[[nodiscard]] std::string_view run_id_of(std::string_view info);

// The epoch of a single server: the first 64 bits of its replication id. That changes with every start and promotion,
// which are the events that can bring back old entries. unavailable: it is a replica, or does not say.
[[nodiscard]] Result<std::uint64_t> epoch_of_single_server(std::string_view info);

}  // namespace armazem::redis
