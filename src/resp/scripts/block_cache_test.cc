#include "resp/scripts/block_cache.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace armazem::resp {
namespace {

TEST(BlockCache, BlocksKeepTheirBytesThroughEveryResize) {
  struct Block {
    char* bytes = nullptr;
    std::string expected;
  };
  BlockCache cache;
  std::vector<Block> blocks(50);
  std::minstd_rand random(7);  // NOLINT(bugprone-random-generator-seed): A failure must be repeatable.
  for (int turn = 0; turn < 20'000; ++turn) {
    Block& block = blocks[random() % blocks.size()];
    const std::size_t size = random() % 4 == 0 ? 0 : random() % 1'200;
    block.bytes = static_cast<char*>(cache.resize(block.bytes, block.expected.size(), size));
    ASSERT_EQ(block.bytes == nullptr, size == 0);
    block.expected.resize(std::min(size, block.expected.size()));
    ASSERT_EQ(std::string_view(block.bytes, block.expected.size()), block.expected);
    block.expected.assign(size, static_cast<char>(turn));
    std::ranges::copy(block.expected, block.bytes);
  }
  for (const Block& block : blocks) EXPECT_EQ(cache.resize(block.bytes, block.expected.size(), 0), nullptr);
}

TEST(BlockCache, KeepsFreedBlocksUpToItsLimit) {
  constexpr std::size_t size = 64;
  BlockCache cache;
  std::vector<void*> blocks(2 * BlockCache::kept_bytes_max / size);
  for (void*& block : blocks) block = cache.resize(nullptr, 0, size);
  for (void*& block : blocks) block = cache.resize(block, size, 0);
  EXPECT_EQ(cache.kept_bytes(), BlockCache::kept_bytes_max);
  void* const again = cache.resize(nullptr, 0, size);
  EXPECT_EQ(cache.kept_bytes(), BlockCache::kept_bytes_max - size);
  EXPECT_EQ(cache.resize(again, size, 0), nullptr);
}

}  // namespace
}  // namespace armazem::resp
