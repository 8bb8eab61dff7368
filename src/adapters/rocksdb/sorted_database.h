// Makes a new database of many records. They are sorted outside of RocksDB and become its last level, so they need no
// log, no write buffer and no compaction.
#pragma once

#include <string>

#include "adapters/rocksdb/rocksdb_store.h"
#include "ports/store_maker.h"

namespace armazem {

// See StoreMaker::create. While it runs, the disk also holds all records without compression.
Result<void> write_sorted_database(const RocksdbOptions& options, const std::string& folder, const GiveRecords& give);

}  // namespace armazem
