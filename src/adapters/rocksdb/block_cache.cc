#include "adapters/rocksdb/block_cache.h"

#include <algorithm>
#include <bit>
#include <filesystem>
#include <vector>

namespace armazem::rocks {
namespace {

// The size of an earlier table's content is in its file, and reading all of them would delay the start.
constexpr std::uint64_t assumed_compression = 32;
constexpr std::size_t huge_batch_bytes = BlockCache::spare_bytes / 8;

// Half of each shard is for indexes and filters, which data blocks cannot push out. Those of one table have up to 2 MiB.
// In RocksDB's default shards, which may have 512 KiB, they would push each other out and be read again and again.
std::shared_ptr<rocksdb::Cache> sharded_cache(std::size_t bytes) {
  constexpr std::size_t shard_bytes_min = std::size_t{16} << 20;
  constexpr std::size_t shards_max = BlockCache::spare_bytes / shard_bytes_min;
  const std::size_t shards = std::bit_floor(std::clamp<std::size_t>(bytes / shard_bytes_min, 1, shards_max));
  return rocksdb::NewLRUCache(bytes, std::countr_zero(shards));
}

std::string table_name(const std::string& path) { return std::filesystem::path(path).filename(); }

}  // namespace

BlockCache::BlockCache(std::size_t bytes_max, std::size_t write_buffer_bytes)
    : bytes_max_(bytes_max), write_buffer_bytes_(write_buffer_bytes), cache_(sharded_cache(bytes_max)) {}

void BlockCache::add_earlier_tables(rocksdb::DB& database) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  database.GetLiveFilesMetaData(&tables);
  const MutexLock lock(mutex_);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    add_table(table.name, assumed_compression * table.size);
  }
  resize();
}

void BlockCache::keep_blocks_at_most(std::size_t bytes) {
  const MutexLock lock(mutex_);
  block_bytes_max_ = bytes;
  resize();
}

void BlockCache::expect_batch(std::size_t bytes) {
  if (bytes < huge_batch_bytes) return;
  const MutexLock lock(mutex_);
  resize(2 * bytes);
}

// The allocator rounds each block up, and indexes and filters come on top.
void BlockCache::OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) {
  if (!table.status.ok()) return;
  const std::uint64_t content = table.table_properties.raw_key_size + table.table_properties.raw_value_size;
  const MutexLock lock(mutex_);
  add_table(table.file_path, content + content / 3);
  resize();
}

void BlockCache::OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& table) {
  const MutexLock lock(mutex_);
  const auto deleted = tables_.extract(table_name(table.file_path));
  if (deleted) table_bytes_ -= deleted.mapped();
  resize();
}

void BlockCache::add_table(const std::string& path, std::uint64_t cached_bytes) {
  if (tables_.emplace(table_name(path), cached_bytes).second) table_bytes_ += cached_bytes;
}

void BlockCache::resize(std::uint64_t more) {
  const std::uint64_t block_bytes = std::min(block_bytes_max_, spare_bytes + table_bytes_ + more);
  cache_->SetCapacity(std::min<std::uint64_t>(bytes_max_, write_buffer_bytes_ + block_bytes));
}

}  // namespace armazem::rocks
