// RocksDB's logs, written over zeros that are already on the disk (docs/design/writes.md).
//
// A sync that makes a file longer must also write the file's metadata, and takes nearly twice as long as one that does
// not. So a log is kept longer than its content. In return, the file's size no longer says where the content ends, and a
// power failure can leave any sectors of the last write. Readers get only the part before that.
//
// This relies on one rule: each write to a log is synced before the next one begins.
#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>
#include <string>

#include "io/socket.h"

namespace armazem::rocks {

// `base` must keep its files on the real disk, under their names.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_padded_logs(const std::shared_ptr<rocksdb::FileSystem>& base);

// Moves each log that RocksDB deletes into this folder of the data directory, where log_reader.h removes it.
inline constexpr const char* unread_folder = "unread";
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_kept_logs(const std::shared_ptr<rocksdb::FileSystem>& base);

// Reads the open log `path` up to the end of its content, and fails at damage. `files` tells whether a later log has
// been begun, and must outlive the result.
[[nodiscard]] std::unique_ptr<rocksdb::FSSequentialFile> log_content(rocksdb::FileSystem& files, io::FileDescriptor log,
                                                                     std::string path);

// 0: the file is no log.
[[nodiscard]] std::uint64_t log_number(const std::string& path);

}  // namespace armazem::rocks
