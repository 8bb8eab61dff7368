// The last starts of a server on this database. Backups and archives leave them out, because they have other positions.
#pragma once

#include <vector>

#include "adapters/rocksdb/engine.h"
#include "ports/archive_source.h"

namespace armazem::rocks {

// The result is never empty.
[[nodiscard]] rocksdb::Status read_starts(const Engine& engine, std::vector<ArchiveSource::Start>& starts);
// Adds a start at the present position, and syncs. A start without writes needs none, so a restart loop displaces nothing.
[[nodiscard]] rocksdb::Status record_start(const Engine& engine);

}  // namespace armazem::rocks
