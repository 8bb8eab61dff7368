// The last starts of a server on this database. Backups and archives leave them out, because they have other positions.
#pragma once

#include <vector>

#include "adapters/rocksdb/engine.h"
#include "ports/archive_source.h"

namespace armazem::rocks {

// The result is never empty.
[[nodiscard]] rocksdb::Status read_starts(const Engine& engine, std::vector<ArchiveSource::Start>& starts);
// Stages a further start at the present position.
[[nodiscard]] rocksdb::Status stage_start(const Engine& engine, rocksdb::WriteBatch& batch);

}  // namespace armazem::rocks
