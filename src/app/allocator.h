// The program's allocator is jemalloc, except under a sanitizer (docs/adr/0043).
#pragma once

namespace armazem {

// Returns memory to the system that has been free for some time. The allocator itself does so only while it is busy, so
// call this about once a second.
void release_unused_memory() noexcept;
// Returns all free memory at once.
void release_all_free_memory() noexcept;

}  // namespace armazem
