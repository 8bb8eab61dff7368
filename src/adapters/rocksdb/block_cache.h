// RocksDB's block cache, with a capacity that follows the live tables.
//
// RocksDB keeps the blocks of a deleted table until others push them out. A queue rewrites its tables all the time, so a
// cache of fixed size would fill with blocks that nobody can read again, and keep them when the queue is empty.
//
// Thread rule: any thread.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>

// From RocksDB 8 on, cache.h only declares the class.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>

#include "core/mutex.h"

namespace armazem::rocks {

class BlockCache final : public rocksdb::EventListener {
 public:
  // Within its bound, it has this much besides the write buffers and the live tables.
  static constexpr std::size_t spare_bytes = std::size_t{512} << 20;

  BlockCache(std::size_t bytes_max, std::size_t write_buffer_bytes);

  [[nodiscard]] const std::shared_ptr<rocksdb::Cache>& cache() const noexcept { return cache_; }
  [[nodiscard]] std::size_t bytes_max() const noexcept { return bytes_max_; }
  // This further bound does not include the write buffers.
  void keep_blocks_at_most(std::size_t bytes);

  // Call it when the database has been opened.
  void add_earlier_tables(rocksdb::DB& database);
  // Write buffers are charged to the cache. This keeps a huge batch from pushing all blocks out, until the tables change.
  void expect_batch(std::size_t bytes);

  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) override;
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& table) override;

 private:
  void add_table(const std::string& path, std::uint64_t cached_bytes) REQUIRES(mutex_);
  void resize(std::uint64_t more = 0) REQUIRES(mutex_);

  const std::size_t bytes_max_;
  const std::size_t write_buffer_bytes_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  Mutex mutex_;
  // For each file name, it has what the whole table would take in the cache.
  std::unordered_map<std::string, std::uint64_t> tables_ GUARDED_BY(mutex_);
  std::uint64_t table_bytes_ GUARDED_BY(mutex_) = 0;
  std::uint64_t block_bytes_max_ GUARDED_BY(mutex_) = bytes_max_;
};

}  // namespace armazem::rocks
