#include "threading/available_cpus.h"

#include <sched.h>

#include <algorithm>
#include <cmath>
#include <thread>

#include "quern/runtime/internal/classic_stream.h"
#include "threading/cgroups.h"

namespace quern::internal {
namespace {

// Returns the quota of one cgroup in CPUs, or 0 if it has none.
double QuotaAt(const std::string& folder, bool unified) {
  std::string quota;
  double period = 0;
  if (unified) {
    ClassicFile(folder + "/cpu.max") >> quota >> period;
  } else {
    ClassicFile(folder + "/cpu.cfs_quota_us") >> quota;
    ClassicFile(folder + "/cpu.cfs_period_us") >> period;
  }
  double allowed = 0;
  if (period <= 0 || !(ClassicText(quota) >> allowed) || allowed <= 0) return 0;  // "max"
  return allowed / period;
}

int CpusByAffinity() {
  cpu_set_t set;
  CPU_ZERO(&set);
  if (sched_getaffinity(0, sizeof(set), &set) == 0) return CPU_COUNT(&set);
  // The call fails if there are more CPUs than fit into a set.
  return static_cast<int>(std::thread::hardware_concurrency());
}

}  // namespace

int CgroupCpus(const std::string& root) {
  double least = 0;
  for (const Cgroup& cgroup : OwnCgroups(root, "cpu")) {
    const double quota = QuotaAt(cgroup.folder, cgroup.unified);
    if (quota > 0 && (least == 0 || quota < least)) least = quota;
  }
  return static_cast<int>(std::ceil(least));
}

int AvailableCpus() {
  static const int quota = CgroupCpus("");  // read once: a program may create many systems
  const int allowed = std::max(CpusByAffinity(), 1);
  return quota == 0 ? allowed : std::min(allowed, quota);
}

}  // namespace quern::internal
