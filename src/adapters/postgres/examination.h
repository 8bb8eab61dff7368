// The checks of `armazem doctor` for a SQL store. They only read, and create no table.
#pragma once

#include <chrono>

#include "adapters/common/findings.h"
#include "adapters/postgres/postgres_store.h"
#include "core/time.h"

namespace armazem {

// Asks every host of the URL. Blocks, for at most `timeout` per call. invalid_argument: the URL is wrong.
[[nodiscard]] Result<Findings> examine_postgres(const PostgresOptions& options, const TimeSource& time,
                                                std::chrono::milliseconds timeout);

}  // namespace armazem
