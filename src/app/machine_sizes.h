// The values of settings that are left at 0 or auto. They follow the machine or the container.
#pragma once

#include <cstddef>

namespace armazem {

// A container or taskset may give this process fewer cores than the machine has.
[[nodiscard]] std::size_t usable_cores();
// This is an eighth of the memory that the process may use, so that a large store needs no setting.
[[nodiscard]] std::size_t automatic_block_cache();
// This is half of the memory that the process may use.
[[nodiscard]] std::size_t automatic_memory_budget();
// A value is copied about ten times between a script and the disk, and must not need the whole budget for that.
[[nodiscard]] std::size_t automatic_value_max(std::size_t memory_budget_bytes);
// A larger buffer needs fewer compactions. But a start after a crash replays up to four times as much.
[[nodiscard]] std::size_t automatic_write_buffer(std::size_t block_cache_bytes);

}  // namespace armazem
