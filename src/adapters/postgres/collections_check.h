// The check of `armazem doctor` for paged collections. It reads one snapshot and locks no row, so servers may be writing.
#pragma once

#include <chrono>

#include "adapters/common/findings.h"
#include "adapters/postgres/probe.h"

namespace armazem {

// The tables must exist. `timeout` is that of the probe. An error means that the database has refused a statement.
[[nodiscard]] Result<void> check_collections(PgProbe& probe, const TimeSource& time, std::chrono::milliseconds timeout,
                                             Findings& findings);

}  // namespace armazem
