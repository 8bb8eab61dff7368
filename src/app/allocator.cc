#include "app/allocator.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <limits>

#include "app/cgroup_limits.h"

// Test programs and builds with a sanitizer do not have it.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size, void* value,
                                     std::size_t size);

namespace armazem {
namespace {

// The program's code, the kernel's tables and what is allocated between two measurements need this much.
constexpr std::size_t headroom_bytes = std::size_t{8} << 20;

bool has_ulimit(int resource) noexcept {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

// A container counts the pages in use, of which it can drop those of files. A ulimit counts addresses.
std::size_t bytes_of_process() {
  static const bool counts_addresses = has_ulimit(RLIMIT_DATA) || has_ulimit(RLIMIT_AS);
  std::size_t mapped = 0;
  std::size_t resident = 0;
  std::size_t of_files = 0;
  if (!(std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files))
    return std::numeric_limits<std::size_t>::max();
  return (counts_addresses ? mapped : resident - of_files) * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

void release_unused_memory() noexcept {
  constexpr const char* decay_of_all_arenas = "arena.4096.decay";
  if (mallctl != nullptr) mallctl(decay_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

void release_free_memory_above(std::size_t bytes) noexcept {
  constexpr const char* purge_of_all_arenas = "arena.4096.purge";
  if (mallctl != nullptr && bytes_of_process() > bytes) mallctl(purge_of_all_arenas, nullptr, nullptr, nullptr, 0);
}

std::size_t measure_free_memory(std::size_t limit_bytes) {
  release_free_memory_above(limit_bytes / 4);
  const std::size_t used = std::min(bytes_of_process(), limit_bytes) + read_cgroup_socket_bytes() + headroom_bytes;
  return limit_bytes - std::min(used, limit_bytes);
}

}  // namespace armazem
