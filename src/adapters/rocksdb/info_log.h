// RocksDB's own messages, in the file LOG.
//
// RocksDB 7.8 goes on writing that file after an error, and Debian's build then fails an assertion. So a disk without
// room for one line would end the process.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace armazem::rocks {

// Its loggers drop what they cannot write.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_lossy_info_log(
    const std::shared_ptr<rocksdb::FileSystem>& base);

}  // namespace armazem::rocks
