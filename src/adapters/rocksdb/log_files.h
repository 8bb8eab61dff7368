// Reads RocksDB's logs, which formats before 7 have written.
//
// They were written over zeros that were already on the disk. So the file's size does not say where the content ends, and a
// power failure can have left any sectors of the last write. Readers get only the part before that.
#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>
#include <string>

#include "io/socket.h"

namespace armazem::rocks {

// `base` must keep its files on the real disk, under their names.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_checked_logs(const std::shared_ptr<rocksdb::FileSystem>& base);

// Reads the open log `path` up to the end of its content, and fails at damage. `files` tells whether a later log has
// been begun, and must outlive the result.
[[nodiscard]] std::unique_ptr<rocksdb::FSSequentialFile> log_content(rocksdb::FileSystem& files, io::FileDescriptor log,
                                                                     std::string path);

// 0: the file is no log.
[[nodiscard]] std::uint64_t log_number(const std::string& path);

}  // namespace armazem::rocks
