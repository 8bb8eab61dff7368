#include "app/allocator.h"

#include <cstddef>

// Test programs and builds with a sanitizer do not have it.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size, void* value,
                                     std::size_t size);

namespace armazem {

void release_unused_memory() noexcept {
  constexpr const char* decay_of_all_arenas = "arena.4096.decay";
  if (mallctl != nullptr) mallctl(decay_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

void release_all_free_memory() noexcept {
  constexpr const char* purge_of_all_arenas = "arena.4096.purge";
  if (mallctl != nullptr) mallctl(purge_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

}  // namespace armazem
