// RocksDB's logs, written over zeros that are already on the disk (docs/adr/0020-log-over-zeros.md).
//
// A sync that makes a file longer must also write the file's metadata, and takes nearly twice as long as one that does
// not. So a log is kept longer than its content. In return, the file's size no longer says where the content ends, and a
// power failure can leave any sectors of the last write. Readers get only the part before that.
//
// This relies on one rule: each write to a log is synced before the next one begins.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <memory>

namespace armazem::rocks {

// `base` must keep its files on the real disk, under their names. `read_failed` must outlive the result. It is set when a log cannot be read: RocksDB drops that error while it follows a server.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_padded_logs(const std::shared_ptr<rocksdb::FileSystem>& base,
                                                                    std::atomic<bool>& read_failed);

}  // namespace armazem::rocks
