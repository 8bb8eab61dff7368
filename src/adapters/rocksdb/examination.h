// The checks of `armazem doctor` for the embedded store. They create and change no file, and take no lock that a
// server needs.
#pragma once

#include <chrono>
#include <string>

#include "adapters/common/findings.h"
#include "adapters/rocksdb/rocksdb_store.h"

namespace armazem {

// Blocks on the disk. Not in a process that has the store open: that would lose its lock.
[[nodiscard]] Findings examine_rocksdb(const RocksdbOptions& options, const TimeSource& time,
                                       std::chrono::milliseconds timeout);

// Makes the checks of a start on a data directory that exists. The same rule applies.
[[nodiscard]] Result<void> check_data_directory(const RocksdbOptions& options);

// Returns whether a server has this data directory open. The same rule applies.
[[nodiscard]] bool is_in_use(const std::string& path);

}  // namespace armazem
