// Moves the change log of formats 2 to 6 from its column family into a file of the log, so that watches can continue.
#pragma once

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/log/replay.h"

namespace armazem::rocks {

// Moves the newest changes, as many as the log and the disk take, and adds their file to `found`. Returns false if the
// family cannot be read. The caller must then give the log a new name.
[[nodiscard]] Result<bool> move_old_changes(const Engine& engine, const RocksdbOptions& options, FoundLog& found);

}  // namespace armazem::rocks
