// The part of `armazem doctor` that asks whether a failover of PostgreSQL would keep every acknowledged write.
#pragma once

#include "adapters/common/findings.h"
#include "adapters/postgres/probe.h"

namespace armazem {

// Adds one finding, unless the primary does not answer.
[[nodiscard]] Result<void> check_replication(PgProbe& primary, Findings& findings);

}  // namespace armazem
