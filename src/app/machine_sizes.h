// The values of settings that are left at auto. They follow the machine or the container.
#pragma once

#include <cstddef>
#include <cstdint>

namespace armazem {

struct Settings;

// With less memory, the server starts with the sizes for this much, and warns.
inline constexpr std::size_t memory_bytes_min = std::size_t{128} << 20;

// A container, its quota of processor time, or taskset may give this process fewer cores than the machine has.
[[nodiscard]] std::size_t usable_cores();
// Returns the memory of the machine, or of the container if that has less.
[[nodiscard]] std::size_t physical_memory();
// A ulimit may give it less than that.
[[nodiscard]] std::size_t usable_memory();
// This is an eighth of a large memory, so that a large store needs no setting, and up to a quarter of a small one.
[[nodiscard]] std::size_t automatic_block_cache();
// This is half of the memory, and less below 1 GiB.
[[nodiscard]] std::size_t automatic_memory_budget();
// A value is copied about ten times between a script and the disk, and must not need the whole budget for that.
[[nodiscard]] std::size_t automatic_value_max(std::size_t memory_budget_bytes);
// A larger buffer needs fewer compactions. But a start after a crash replays up to four times as much.
[[nodiscard]] std::size_t automatic_write_buffer(std::size_t block_cache_bytes);
// A container of version 2 pays for socket buffers, so each gets a thousandth of it. With 0, the kernel chooses.
[[nodiscard]] std::size_t automatic_socket_buffer();

inline constexpr std::uint64_t reserve_bytes_min = std::uint64_t{6} << 20;  // With less, a full disk refuses DEL.
// The default reserve would leave a small volume, or one that a load has nearly filled, no room for writes.
void fit_reserve_to_volume(Settings& settings);

}  // namespace armazem
