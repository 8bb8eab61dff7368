#include "adapters/rocksdb/block_cache.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>

namespace armazem::rocks {
namespace {

constexpr std::size_t gibibyte = std::size_t{1} << 30;
constexpr std::size_t write_buffer_bytes = gibibyte;
constexpr std::size_t least_bytes = BlockCache::spare_bytes + write_buffer_bytes;

void create_table(BlockCache& blocks, const std::string& family, const std::string& path, std::size_t content_bytes) {
  rocksdb::TableFileCreationInfo table;
  table.cf_name = family;
  table.file_path = path;
  table.table_properties.raw_value_size = content_bytes;
  blocks.OnTableFileCreated(table);
}

void delete_table(BlockCache& blocks, const std::string& path) {
  rocksdb::TableFileDeletionInfo table;
  table.file_path = path;
  blocks.OnTableFileDeleted(table);
}

TEST(BlockCache, HasRoomForTheLiveTablesWithinItsBound) {
  BlockCache blocks(8 * gibibyte, write_buffer_bytes);
  create_table(blocks, "records", "data/1.sst", 3 * gibibyte);
  EXPECT_EQ(blocks.cache()->GetCapacity(), least_bytes + 4 * gibibyte);
  create_table(blocks, "tombstones", "data/2.sst", 6 * gibibyte);
  EXPECT_EQ(blocks.cache()->GetCapacity(), 8 * gibibyte);
  delete_table(blocks, "data//2.sst");
  EXPECT_EQ(blocks.cache()->GetCapacity(), least_bytes + 4 * gibibyte);
  delete_table(blocks, "data/1.sst");
  EXPECT_EQ(blocks.cache()->GetCapacity(), least_bytes);
}

TEST(BlockCache, MakesRoomForAHugeBatchWithinItsBound) {
  BlockCache blocks(4 * gibibyte, write_buffer_bytes);
  blocks.expect_batch(gibibyte);
  EXPECT_EQ(blocks.cache()->GetCapacity(), least_bytes + 2 * gibibyte);
  blocks.expect_batch(2 * gibibyte);
  EXPECT_EQ(blocks.cache()->GetCapacity(), 4 * gibibyte);
}

}  // namespace
}  // namespace armazem::rocks
