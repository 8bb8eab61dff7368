// Gives Lua its memory, and keeps small blocks that it has freed.
//
// Lua's collector frees hundreds of blocks at once, and scripts then allocate them one by one. The C library keeps only
// seven blocks of each size at hand, so it would merge the others and split them again.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <cstring>

namespace armazem::resp {

// NOLINTBEGIN(cppcoreguidelines-no-malloc): Lua resizes its blocks, which only `realloc` can do in place.
class BlockCache {
 public:
  static constexpr std::size_t kept_bytes_max = std::size_t{256} << 10;

  BlockCache() = default;
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;
  ~BlockCache() {
    for (FreeBlock* block : kept_) {
      while (block != nullptr) {
        FreeBlock* const next = block->next;
        std::free(block);
        block = next;
      }
    }
  }

  // As `realloc`. A size of 0 stands for no block. Making a block smaller never fails, as Lua demands.
  [[nodiscard]] void* resize(void* block, std::size_t old_size, std::size_t size) noexcept {
    if (class_of(size) == class_of(old_size)) return block;
    void* moved = nullptr;
    if (size > 0) {
      const bool is_large = size > small_bytes_max && old_size > small_bytes_max;
      moved = is_large ? std::realloc(block, class_of(size) * step_bytes) : take(class_of(size));
      if (moved == nullptr) return size < old_size ? block : nullptr;
      if (is_large) return moved;
      if (block != nullptr) std::memcpy(moved, block, std::min(size, old_size));
    }
    if (block != nullptr) release(block, class_of(old_size));
    return moved;
  }

  [[nodiscard]] std::size_t kept_bytes() const noexcept { return kept_bytes_; }

 private:
  struct FreeBlock {
    FreeBlock* next;
  };

  static constexpr std::size_t step_bytes = 16;
  static constexpr std::size_t small_bytes_max = 512;

  static constexpr std::size_t class_of(std::size_t size) noexcept { return (size + step_bytes - 1) / step_bytes; }

  void* take(std::size_t size_class) noexcept {
    FreeBlock* const block = size_class < kept_.size() ? kept_[size_class] : nullptr;
    if (block == nullptr) return std::malloc(size_class * step_bytes);
    kept_[size_class] = block->next;
    kept_bytes_ -= size_class * step_bytes;
    return block;
  }

  void release(void* block, std::size_t size_class) noexcept {
    if (size_class >= kept_.size() || kept_bytes_ + size_class * step_bytes > kept_bytes_max) return std::free(block);
    auto* const freed = static_cast<FreeBlock*>(block);
    freed->next = kept_[size_class];
    kept_[size_class] = freed;
    kept_bytes_ += size_class * step_bytes;
  }

  std::array<FreeBlock*, small_bytes_max / step_bytes + 1> kept_{};
  std::size_t kept_bytes_ = 0;
};
// NOLINTEND(cppcoreguidelines-no-malloc)

}  // namespace armazem::resp
