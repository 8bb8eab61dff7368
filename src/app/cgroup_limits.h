// Reads what the control groups of this process allow, in version 1 or 2.
#pragma once

#include <cstdint>
#include <limits>
#include <string>

namespace armazem {

struct CgroupLimits {
  static constexpr std::uint64_t none = std::numeric_limits<std::uint64_t>::max();

  std::uint64_t memory_bytes = none;  // Above this, the kernel kills or throttles the process.
  std::uint64_t cores = none;  // It is the quota of processor time, rounded up.
};

// Returns the lowest limits of the process's groups and of those above them. `root` precedes /proc and /sys.
[[nodiscard]] CgroupLimits read_cgroup_limits(const std::string& root = "");
// Returns the socket buffers that are charged to the process's group now. Only version 2 charges them.
[[nodiscard]] std::uint64_t read_cgroup_socket_bytes(const std::string& root = "");

}  // namespace armazem
