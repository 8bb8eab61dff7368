// The check of `armazem doctor` for paged collections. Like a backup, it reads the files of one moment and takes no lock,
// so a server may be writing.
#pragma once

#include "adapters/common/findings.h"
#include "adapters/rocksdb/rocksdb_store.h"

namespace armazem::rocks {

// Blocks on the disk until about `deadline`.
void check_collections(const RocksdbOptions& options, const TimeSource& time, Deadline deadline, Findings& findings);

}  // namespace armazem::rocks
