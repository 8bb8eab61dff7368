// The program's allocator is jemalloc, except under a sanitizer (docs/design/program.md).
#pragma once

#include <cstddef>

namespace armazem {

// Returns memory to the system that has been free for some time. The allocator itself does so only while it is busy, so
// call this about once a second.
void release_unused_memory() noexcept;
// Returns all free memory at once, if the process has used half of what its container or a ulimit allows.
void release_free_memory_if_half_full() noexcept;
// Returns how much more the process can take within the limit of its container and its ulimits.
[[nodiscard]] std::size_t measure_free_memory();

}  // namespace armazem
