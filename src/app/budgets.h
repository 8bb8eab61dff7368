// How much a process may use, from its settings.
#pragma once

#include <string>

#include "admission/gate.h"
#include "app/settings.h"

namespace armazem {

// The connections of all clients.
[[nodiscard]] ConnectionBudget connection_budget(const Settings& settings, Clients& clients, admission::Gate& gate);

// For `armazem settings --memory`: a line for each part of the memory that a server may use, in bytes, and the total.
[[nodiscard]] std::string memory_as_text(const Settings& settings);

}  // namespace armazem
