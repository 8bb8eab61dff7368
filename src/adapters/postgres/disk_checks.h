// The doctor's questions about the disks of PostgreSQL. Each blocks its thread. A server that refuses a question, as some
// hosted ones do, gives no finding.
#pragma once

#include "adapters/common/findings.h"
#include "adapters/postgres/probe.h"

namespace armazem {

// Reports whether the server would notice a damaged page.
void check_checksums(PgProbe& server, Findings& findings);

// Adds a finding of this severity if the server has read damaged pages, and one if commits hang there.
void check_disk_faults(PgProbe& server, Severity severity, Findings& findings);

}  // namespace armazem
