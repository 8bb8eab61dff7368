// Applies --maxmemory at a start (docs/design/eviction.md#the-first-start).
#pragma once

#include "app/settings.h"
#include "io/io_loop.h"
#include "ports/key_ledger.h"

namespace armazem {

// Fails if the directory has more data than the limit, unless its last start evicted, too. It blocks.
[[nodiscard]] Result<void> begin_data_limit(const Settings& settings, KeyLedger& ledger, io::IoLoop& loop);

}  // namespace armazem
