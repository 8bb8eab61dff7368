// The part of `armazem doctor` that asks whether a failover of PostgreSQL would keep every acknowledged write.
#pragma once

#include "adapters/common/findings.h"
#include "adapters/postgres/probe.h"

namespace armazem {

// Adds one finding, unless the primary does not answer.
[[nodiscard]] Result<void> check_replication(PgProbe& primary, Findings& findings);

// Whether this still holds, and writes go on, after the loss of one more node. Adds one finding, unless the primary
// does not answer; see `examine_postgres_standbys`.
[[nodiscard]] Result<void> check_spare_standby(PgProbe& primary, bool has_patroni, Findings& findings);

}  // namespace armazem
