// `armazem get` for a collection that is too large for one answer.
#pragma once

#include <optional>

#include "cli/client.h"

namespace armazem::cli {

// Returns whether the answer to a GET says that the key holds such a collection.
[[nodiscard]] bool is_large_collection(const HttpAnswer& answer);

// Prints the collection as JSON, as it was at one moment. Returns the exit code, or nullopt if the key holds no
// collection any more.
Task<std::optional<int>> print_large_collection(ClientSession& session);

}  // namespace armazem::cli
