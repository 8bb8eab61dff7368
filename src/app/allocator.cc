#include "app/allocator.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <fstream>
#include <limits>

#include "app/cgroup_limits.h"
#include "app/machine_sizes.h"

// Test programs and builds with a sanitizer do not have it.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size, void* value,
                                     std::size_t size);

namespace armazem {
namespace {

// The program's code, the kernel's tables and what is allocated between two measurements need this much.
constexpr std::size_t headroom_bytes = std::size_t{8} << 20;

struct Measure {
  std::uint64_t used = 0;
  std::uint64_t limit = 0;
};

std::uint64_t ulimit_of(int resource) noexcept {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

// A container counts the pages in use, of which it can drop those of files. A ulimit counts addresses. If nothing can
// be measured, nothing counts as free.
std::array<Measure, 3> measure_process(std::uint64_t socket_bytes) {
  static const std::uint64_t pages_limit = physical_memory();
  static const std::uint64_t addresses_limit = ulimit_of(RLIMIT_AS);
  static const std::uint64_t data_limit = ulimit_of(RLIMIT_DATA);
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  std::uint64_t skipped = 0;
  std::uint64_t of_data = 0;
  if (!(std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files >> skipped >> skipped >> of_data))
    return {};
  const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const Measure pages{.used = (resident - of_files) * page + socket_bytes, .limit = pages_limit};
  const Measure addresses{.used = mapped * page, .limit = addresses_limit};
  const Measure data{.used = of_data * page, .limit = data_limit};
  return {pages, addresses, data};
}

// Returns all free memory at once, if the process has reached this fraction of one of its limits.
void release_free_memory_from(std::uint64_t denominator) {
  constexpr const char* purge_of_all_arenas = "arena.4096.purge";
  const auto is_reached = [denominator](const Measure& one) { return one.used >= one.limit / denominator; };
  if (mallctl != nullptr && std::ranges::any_of(measure_process(0), is_reached))
    mallctl(purge_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

}  // namespace

void release_unused_memory() noexcept {
  constexpr const char* decay_of_all_arenas = "arena.4096.decay";
  if (mallctl != nullptr) mallctl(decay_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

void release_free_memory_if_half_full() noexcept { release_free_memory_from(2); }

std::size_t measure_free_memory() {
  release_free_memory_from(4);
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  for (const auto& [used, limit] : measure_process(read_cgroup_socket_bytes()))
    least = std::min(least, limit - std::min(used + headroom_bytes, limit));
  return least;
}

}  // namespace armazem
