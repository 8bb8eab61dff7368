// The second run of a seed: its errands, under the same faults. It has its own world, so it changes no step of the first.
#pragma once

#include "simulation/run.h"

namespace armazem::sim {

[[nodiscard]] RunResult run_errands(const Plan& plan, Coverage& coverage, bool trace);

}  // namespace armazem::sim
