// Whether this program can use the tiers of a cluster. The CMake option ARMAZEM_CLUSTER_DRIVERS decides.
#pragma once

#include <string>

#include "app/settings.h"
#include "core/result.h"

namespace armazem {

// The error for `what`, a flag or a command, in a program without the drivers.
[[nodiscard]] std::unexpected<Error> without_drivers(const std::string& what);
// Refuses the commands and settings that need a driver which this program lacks.
[[nodiscard]] Result<void> check_drivers(Command command, const Settings& settings);

}  // namespace armazem
