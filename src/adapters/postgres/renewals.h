// Reads that find an expired row while another transaction may be renewing it.
//
// A batch locks its rows, reads the clock, and commits later. A read in between sees the old row at a later time, and
// would report a key as gone that then comes back. So such a read waits for the row's lock, and reads again. A batch
// that locks the row after that has a later time than the read, so it cannot renew the row.
#pragma once

#include <span>
#include <vector>

#include "adapters/postgres/pool.h"

namespace armazem {

// The keys whose values are expired in `snapshot`, and that the sweep has not released yet.
[[nodiscard]] std::vector<const Key*> expired_keys(std::span<const DeclaredKey> keys, const Snapshot& snapshot);

// Ends when the transactions that have locked these rows have ended. It commits nothing, so it needs no standby.
Task<Result<void>> wait_for_writers(PgPool& pool, std::span<const Key* const> keys, Deadline deadline);

}  // namespace armazem
