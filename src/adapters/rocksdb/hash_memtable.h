// A write buffer for RocksDB that finds keys by a hash, and sorts only for a scan or a flush (docs/design/writes.md).
//
// It changes nothing that is stored: the log, the tables, recovery and snapshots are RocksDB's own. It uses only
// RocksDB's public headers. The database must have `allow_concurrent_memtable_write` off. Its order is bytewise, so it
// refuses to open a family with another comparator, or with a prefix extractor.
#pragma once

#include <rocksdb/memtablerep.h>

#include <memory>

namespace armazem::rocks {

[[nodiscard]] std::shared_ptr<rocksdb::MemTableRepFactory> hash_memtables();

}  // namespace armazem::rocks
