// The last step of an upgrade of the SQL store: `armazem migrate --finish`. docs/adr/0030-finishing-an-upgrade.md has
// the reasons, and says which older processes it cannot see.
//
// Both functions block, and need tables that exist.
#pragma once

#include <cstdint>

#include "adapters/postgres/postgres_store.h"

namespace armazem {

enum class UpgradeEnd : std::uint8_t { finished_now, finished_before };

[[nodiscard]] Result<bool> is_upgrade_finished(const PostgresOptions& options);

// Raises the schema, so that older programs refuse the database. Transactions wait for half a second meanwhile.
// precondition: a process of an older release is connected, or has just written; nothing was changed. After any other
// error the upgrade may be finished. It is always safe to call again.
[[nodiscard]] Result<UpgradeEnd> finish_upgrade(const PostgresOptions& options);

}  // namespace armazem
