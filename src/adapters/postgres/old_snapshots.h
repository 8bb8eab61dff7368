// The part of `armazem doctor` that names what keeps PostgreSQL from removing old versions of rows.
#pragma once

#include "adapters/common/findings.h"
#include "adapters/postgres/probe.h"

namespace armazem {

// It adds one finding, unless the primary does not answer.
[[nodiscard]] Result<void> check_old_snapshots(PgProbe& primary, Findings& findings);

}  // namespace armazem
