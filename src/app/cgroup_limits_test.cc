#include "app/cgroup_limits.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "support/temp_dir.h"

namespace armazem {
namespace {

class CgroupLimitsTest : public testing::Test {
 protected:
  void given(const std::string& name, const std::string& text) { write("/sys/fs/cgroup/" + name, text); }
  CgroupLimits limits_in(const std::string& groups) {
    write("/proc/self/cgroup", groups);
    return read_cgroup_limits(root_.path());
  }
  std::uint64_t socket_bytes_in(const std::string& groups) {
    write("/proc/self/cgroup", groups);
    return read_cgroup_socket_bytes(root_.path());
  }

 private:
  void write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = std::string(root_.path()) + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << '\n';
  }

  test::TempDir root_;
};

TEST_F(CgroupLimitsTest, Version2HasTheLowestLimitOfAllLevels) {
  given("a/b:c:d/memory.max", "3000");
  given("a/b:c:d/cpu.max", "max 100000");
  EXPECT_EQ(limits_in("0::/a/b:c:d").memory_bytes, 3000U);
  given("a/memory.max", "max");
  given("a/memory.high", "2000");
  given("a/cpu.max", "150000 100000");
  EXPECT_EQ(limits_in("0::/a/b:c:d").memory_bytes, 2000U);
  EXPECT_EQ(limits_in("0::/a/b:c:d").cores, 2U);
}

TEST_F(CgroupLimitsTest, AContainerSeesItsGroupAsTheRoot) {
  given("memory.max", "1000");
  given("cpu/cpu.cfs_quota_us", "300000");
  given("cpu/cpu.cfs_period_us", "100000");
  given("memory/memory.limit_in_bytes", "9223372036854771712");
  given("memory/memory.stat", "cache 1\nhierarchical_memory_limit 5000\nrss 2");
  EXPECT_EQ(limits_in("0::/").memory_bytes, 1000U);
  const CgroupLimits limits = limits_in("4:memory:/docker/x\n2:cpu,cpuacct:/docker/x");
  EXPECT_EQ(limits.memory_bytes, 5000U);
  EXPECT_EQ(limits.cores, 3U);
}

TEST_F(CgroupLimitsTest, OnlyVersion2ChargesSocketBuffers) {
  given("a:b/memory.stat", "anon 1\nkernel_stack 2\nsock 8192\nshmem 3");
  EXPECT_EQ(socket_bytes_in("0::/a:b"), 8192);
  EXPECT_EQ(socket_bytes_in("4:memory:/a:b\n0::/"), 0);
}

TEST_F(CgroupLimitsTest, WhatIsNoNumberIsNoLimit) {
  given("memory.max", "max");
  given("cpu.max", "100000");
  given("cpu/cpu.cfs_quota_us", "-1");
  given("cpu/cpu.cfs_period_us", "100000");
  const CgroupLimits limits = limits_in("nonsense\n4:memory:/\n2:cpu:/\n0::/");
  EXPECT_EQ(limits.memory_bytes, CgroupLimits::none);
  EXPECT_EQ(limits.cores, CgroupLimits::none);
}

}  // namespace
}  // namespace armazem
