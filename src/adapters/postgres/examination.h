// The checks of `armazem doctor` for a SQL store. They only read, and create no table.
#pragma once

#include <chrono>
#include <stop_token>

#include "adapters/common/findings.h"
#include "adapters/postgres/postgres_store.h"
#include "core/time.h"

namespace armazem {

// Asks every host of the URL. Blocks, for at most `timeout` per call. invalid_argument: the URL is wrong.
[[nodiscard]] Result<Findings> examine_postgres(const PostgresOptions& options, const TimeSource& time,
                                                std::chrono::milliseconds timeout);

// Whether the store survives the loss of one more node, with the severities of app/redundancy.h. `has_patroni`: a
// standby that synchronous_standby_names lacks is added when it is needed. Otherwise as `examine_postgres`.
[[nodiscard]] Result<Findings> examine_postgres_standbys(const PostgresOptions& options, bool has_patroni,
                                                         std::chrono::milliseconds timeout,
                                                         const std::stop_token& stop);

}  // namespace armazem
