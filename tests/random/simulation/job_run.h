// The third run of a seed: producers, workers and subscribers of job queues on several processes, with the seed's faults.
#pragma once

#include "simulation/run.h"

namespace armazem::sim {

[[nodiscard]] RunResult run_jobs(const Plan& plan, Coverage& coverage, bool trace);

}  // namespace armazem::sim
