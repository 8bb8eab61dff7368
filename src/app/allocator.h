// The program's allocator is jemalloc, except under a sanitizer (docs/adr/0043).
#pragma once

#include <cstddef>

namespace armazem {

// Returns memory to the system that has been free for some time. The allocator itself does so only while it is busy, so
// call this about once a second.
void release_unused_memory() noexcept;
// Returns all free memory at once, if the process has more than this.
void release_free_memory_above(std::size_t bytes) noexcept;
// Returns how much more the process can take within `limit_bytes`, which is that of its container or its ulimit.
[[nodiscard]] std::size_t measure_free_memory(std::size_t limit_bytes);

}  // namespace armazem
