#include "threading/available_cpus.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include "../french_numbers.h"

namespace quern::internal {
namespace {

// Creates a folder that replaces the root of the file system.
class AvailableCpusTest : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << "\n";
  }

  const std::string root_ = ::testing::TempDir() + "cpus-" +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
};

constexpr char kVersion2[] =
    "30 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate";
constexpr char kVersion1[] =
    "33 32 0:30 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct";

TEST_F(AvailableCpusTest, WithoutAQuotaTheNumberIsZero) {
  Write("/proc/self/mountinfo", kVersion2);
  Write("/proc/self/cgroup", "0::/");

  EXPECT_EQ(CgroupCpus(root_), 0);
}

TEST_F(AvailableCpusTest, TheSmallestQuotaOfTheGroupAndItsParentsCounts) {
  Write("/proc/self/mountinfo", kVersion2);
  Write("/proc/self/cgroup", "0::/system.slice/shop.service");
  Write("/sys/fs/cgroup/system.slice/cpu.max", "250000 100000");
  Write("/sys/fs/cgroup/system.slice/shop.service/cpu.max", "max 100000");

  EXPECT_EQ(CgroupCpus(root_), 3) << "2.5, rounded up";
}

TEST_F(AvailableCpusTest, TheGlobalLocaleDoesNotChangeTheQuota) {
  Write("/proc/self/mountinfo", kVersion2);
  Write("/proc/self/cgroup", "0::/shop");
  Write("/sys/fs/cgroup/shop/cpu.max", "200000 100000");
  const FrenchNumbers locale;

  EXPECT_EQ(CgroupCpus(root_), 2);
}

TEST_F(AvailableCpusTest, QuotasOfCgroupVersion1Count) {
  Write("/proc/self/mountinfo", kVersion1);
  Write("/proc/self/cgroup", "3:cpuset:/\n2:cpu,cpuacct:/docker/1a2b\n0::/");
  Write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1");
  Write("/sys/fs/cgroup/cpu,cpuacct/docker/1a2b/cpu.cfs_quota_us", "200000");
  Write("/sys/fs/cgroup/cpu,cpuacct/docker/1a2b/cpu.cfs_period_us", "100000");

  EXPECT_EQ(CgroupCpus(root_), 2);
}

TEST_F(AvailableCpusTest, AContainerThatSeesOnlyItsPartOfTheTreeFindsItsQuota) {
  Write("/proc/self/mountinfo",
        "33 32 0:30 /docker/1a2b /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu");
  Write("/proc/self/cgroup", "2:cpu:/docker/1a2b");
  Write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000");
  Write("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");

  EXPECT_EQ(CgroupCpus(root_), 1);
}

TEST_F(AvailableCpusTest, TheEscapesOfMountinfoAreUndone) {
  Write("/proc/self/mountinfo", R"(33 32 0:30 /a\134x2db /my\040groups rw - cgroup2 cgroup2 rw)");
  Write("/proc/self/cgroup", R"(0::/a\x2db/shop)");
  Write("/my groups/shop/cpu.max", "200000 100000");

  EXPECT_EQ(CgroupCpus(root_), 2);
}

TEST_F(AvailableCpusTest, CpusThatTheThreadMayNotUseDoNotCount) {
  int cpus = 0;
  std::thread([&] {
    cpu_set_t allowed;
    sched_getaffinity(0, sizeof(allowed), &allowed);
    cpu_set_t one;
    CPU_ZERO(&one);
    for (size_t cpu = 0; cpu < CPU_SETSIZE && CPU_COUNT(&one) == 0; ++cpu) {
      if (CPU_ISSET(cpu, &allowed)) CPU_SET(cpu, &one);
    }
    sched_setaffinity(0, sizeof(one), &one);
    cpus = AvailableCpus();
  }).join();

  EXPECT_EQ(cpus, 1);
}

}  // namespace
}  // namespace quern::internal
