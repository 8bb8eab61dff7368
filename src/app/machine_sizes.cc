#include "app/machine_sizes.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <filesystem>

#include "app/cgroup_limits.h"
#include "app/settings.h"
#include "core/limits.h"
#include "drop_in/store_note.h"

namespace armazem {
namespace {

// The program and what no budget counts take this much, however small the container is.
constexpr std::size_t fixed_memory_bytes = std::size_t{64} << 20;

// The sizes of a small server are multiples of this. With 1 GiB, they meet those of a large one.
std::size_t fifteenth_of_rest() { return (std::max(usable_memory(), memory_bytes_min) - fixed_memory_bytes) / 15; }

}  // namespace

std::size_t physical_memory() {
  const auto installed = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  return std::min(installed, read_cgroup_limits().memory_bytes);
}

std::size_t usable_memory() {
  std::uint64_t least = physical_memory();
  for (const auto resource : {RLIMIT_DATA, RLIMIT_AS}) {
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0) least = std::min<std::uint64_t>(least, limit.rlim_cur);
  }
  return least;
}

std::size_t usable_cores() {
  cpu_set_t set;
  CPU_ZERO(&set);
  if (sched_getaffinity(0, sizeof set, &set) != 0) return 1;
  return std::min(static_cast<std::uint64_t>(std::max(1, CPU_COUNT(&set))), read_cgroup_limits().cores);
}

std::size_t automatic_block_cache() {
  return std::max(usable_memory() / 8, std::min(4 * fifteenth_of_rest(), std::size_t{256} << 20));
}

std::size_t automatic_memory_budget() {
  return std::min(std::max(usable_memory(), memory_bytes_min) / 2, 8 * fifteenth_of_rest());
}

std::size_t automatic_value_max(std::size_t memory_budget_bytes) {
  return std::clamp(std::bit_floor(memory_budget_bytes / 24), limits::value_bytes_default, limits::value_bytes_max);
}

std::size_t automatic_write_buffer(std::size_t block_cache_bytes) {
  const std::size_t least = std::min(automatic_block_cache() / 3, std::size_t{32} << 20);
  return std::clamp(block_cache_bytes / 4, least, std::size_t{128} << 20);
}

std::size_t automatic_socket_buffer() {
  constexpr std::uint64_t unlimited_from = std::uint64_t{2} << 30;
  const std::uint64_t container = read_cgroup_limits().memory_bytes;
  return container < unlimited_from ? std::max<std::uint64_t>(container, memory_bytes_min) / 1024 : 0;
}

// The present free space must not count, or each restart on a full disk would halve the reserve.
void fit_reserve_to_volume(Settings& settings) {
  if (settings.is_reserve_given) return;
  std::error_code error;
  std::filesystem::path at = std::filesystem::absolute(settings.rocksdb.path, error);
  std::uint64_t room = drop_in::StoreNote::read(at).room_bytes;
  while (at.has_relative_path() && !std::filesystem::exists(at, error)) at = at.parent_path();
  const std::uint64_t capacity = std::filesystem::space(at, error).capacity;
  if (room == 0 || room > capacity) room = capacity;
  const std::uint64_t usual = RocksdbOptions().reserve_bytes;
  settings.rocksdb.reserve_bytes = room > 0 && room < usual * 3 / 2 ? std::max(room / 2, reserve_bytes_min) : usual;
}

}  // namespace armazem
