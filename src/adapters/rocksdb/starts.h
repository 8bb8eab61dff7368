// The last starts of a server on this database. Backups and archives leave them out, because they have other positions.
#pragma once

#include <vector>

#include "adapters/rocksdb/engine.h"
#include "ports/archive_source.h"

namespace armazem::rocks {

// The result is never empty.
[[nodiscard]] rocksdb::Status read_starts(const Engine& engine, std::vector<ArchiveSource::Start>& starts);
// Stages a start at the present position. A start without writes needs none, so a restart loop displaces nothing.
[[nodiscard]] rocksdb::Status stage_start(const Engine& engine, LogBatch& batch);

}  // namespace armazem::rocks
