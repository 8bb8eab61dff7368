#include "app/machine_sizes.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <fstream>
#include <limits>
#include <string>
#include <vector>

#include "core/limits.h"
#include "core/text.h"

namespace armazem {
namespace {

// What cgroups allow, of the process's own group and all above it. A container sees its own as the root.
std::uint64_t memory_limit() {
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {  // "0::/system.slice/x.service", or "5:memory:/x" in version 1
    const std::vector<std::string_view> parts = split(line, ':');
    if (parts.size() != 3 || (!parts[1].empty() && parts[1] != "memory")) continue;
    const std::string root = parts[1].empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
    const char* const file = parts[1].empty() ? "/memory.max" : "/memory.limit_in_bytes";
    for (std::string group(parts[2]);; group.resize(group.find_last_of('/'))) {
      std::uint64_t limit = 0;
      if (std::ifstream(root + group + file) >> limit) least = std::min(least, limit);
      if (group.find('/') == group.npos) break;
    }
  }
  return least;
}

std::size_t usable_memory() {
  const auto installed = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  std::uint64_t least = std::min(installed, memory_limit());
  for (const auto resource : {RLIMIT_DATA, RLIMIT_AS}) {
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0) least = std::min<std::uint64_t>(least, limit.rlim_cur);
  }
  return least;
}

}  // namespace

std::size_t usable_cores() {
  cpu_set_t set;
  CPU_ZERO(&set);
  if (sched_getaffinity(0, sizeof set, &set) != 0) return 1;
  return static_cast<std::size_t>(std::max(1, CPU_COUNT(&set)));
}

std::size_t automatic_block_cache() { return std::max(usable_memory() / 8, std::size_t{256} << 20); }

std::size_t automatic_memory_budget() { return std::max(usable_memory() / 2, std::size_t{256} << 20); }

std::size_t automatic_value_max(std::size_t memory_budget_bytes) {
  return std::clamp(std::bit_floor(memory_budget_bytes / 24), limits::value_bytes_default, limits::value_bytes_max);
}

std::size_t automatic_write_buffer(std::size_t block_cache_bytes) {
  return std::clamp(block_cache_bytes / 4, std::size_t{32} << 20, std::size_t{128} << 20);
}

}  // namespace armazem
