#include "app/cgroup_limits.h"

#include <algorithm>
#include <fstream>
#include <string_view>

#include "core/text.h"

namespace armazem {
namespace {

// It returns 0 for "max" and "-1", which mean no limit, and if the file is missing.
std::uint64_t next_limit(std::istream& file) {
  std::string word;
  file >> word;
  return parse_digits<std::uint64_t>(word).value_or(0);
}

std::uint64_t limit_in(const std::string& path) {
  std::ifstream file(path);
  return next_limit(file);
}

std::uint64_t memory_figure(const std::string& group, std::string_view name) {
  std::ifstream figures(group + "/memory.stat");
  for (std::string word; figures >> word;) {
    if (word == name) return next_limit(figures);
  }
  return 0;
}

void lower_memory(CgroupLimits& limits, std::uint64_t bytes) {
  if (bytes > 0) limits.memory_bytes = std::min(limits.memory_bytes, bytes);
}

void lower_cores(CgroupLimits& limits, std::uint64_t quota, std::uint64_t period) {
  if (quota > 0 && period > 0) limits.cores = std::min(limits.cores, (quota - 1) / period + 1);
}

void read_version_2(CgroupLimits& limits, const std::string& group) {
  lower_memory(limits, limit_in(group + "/memory.max"));
  lower_memory(limits, limit_in(group + "/memory.high"));
  std::ifstream processor(group + "/cpu.max");
  const std::uint64_t quota = next_limit(processor);
  lower_cores(limits, quota, next_limit(processor));
}

void read_version_1(CgroupLimits& limits, const std::string& group) {
  lower_cores(limits, limit_in(group + "/cpu.cfs_quota_us"), limit_in(group + "/cpu.cfs_period_us"));
  lower_memory(limits, limit_in(group + "/memory.limit_in_bytes"));
  // This also has the limits of groups that a container cannot see.
  lower_memory(limits, memory_figure(group, "hierarchical_memory_limit"));
}

// A container may have its own group mounted as the root, where this walk ends.
void read_groups(CgroupLimits& limits, const std::string& mount, std::string group,
                 void (*read)(CgroupLimits&, const std::string&)) {
  for (;; group.resize(group.rfind('/'))) {
    read(limits, mount + group);
    if (!group.contains('/')) return;
  }
}

}  // namespace

// A line is like "0::/system.slice/x.service", or "5:cpu,cpuacct:/x" in version 1. The group's name may have colons.
CgroupLimits read_cgroup_limits(const std::string& root) {
  CgroupLimits limits;
  const std::string mounts = root + "/sys/fs/cgroup/";
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string_view> parts = split(line, ':');
    if (parts.size() < 3) continue;
    const std::string group = line.substr(parts[0].size() + parts[1].size() + 2);
    if (parts[1].empty()) read_groups(limits, mounts, group, read_version_2);
    for (const std::string_view controller : split(parts[1], ',')) {
      if (controller != "memory" && controller != "cpu") continue;
      read_groups(limits, mounts + std::string(controller), group, read_version_1);
    }
  }
  return limits;
}

std::uint64_t read_cgroup_socket_bytes(const std::string& root) {
  constexpr std::string_view version_2 = "0::";
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (line.starts_with(version_2))
      return memory_figure(root + "/sys/fs/cgroup" + line.substr(version_2.size()), "sock");
  }
  return 0;
}

}  // namespace armazem
