#include "threading/available_cpus.h"

#include <sched.h>

#include <algorithm>
#include <cmath>
#include <fstream>
#include <sstream>
#include <thread>
#include <vector>

#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/internal/classic_stream.h"

namespace quern::internal {
namespace {

// One mounted hierarchy that can limit CPUs: cgroups(7), proc_pid_mountinfo(5).
struct Hierarchy {
  bool unified = false;  // version 2
  std::string top;       // the cgroup that is mounted there
  std::string mount_point;
};

bool HasCpu(const std::string& list) { return absl::StrContains("," + list + ",", ",cpu,"); }

// The kernel writes these characters of a path in octal (fs/proc_namespace.c, show_mountinfo).
std::string Unescaped(const std::string& path) {
  return absl::StrReplaceAll(path,
                             {{"\\040", " "}, {"\\011", "\t"}, {"\\012", "\n"}, {"\\134", "\\"}});
}

std::vector<Hierarchy> Hierarchies(const std::string& root) {
  std::vector<Hierarchy> found;
  std::ifstream file(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line);
    std::string skipped;
    Hierarchy one;
    words >> skipped >> skipped >> skipped >> one.top >> one.mount_point;
    one.top = Unescaped(one.top);
    one.mount_point = Unescaped(one.mount_point);
    while (words >> skipped && skipped != "-") {
    }
    std::string type;
    std::string options;
    words >> type >> skipped >> options;
    one.unified = type == "cgroup2";
    if (one.unified || (type == "cgroup" && HasCpu(options))) found.push_back(one);
  }
  return found;
}

// Returns the process's own cgroup in that hierarchy.
std::string OwnCgroup(const std::string& root, bool unified) {
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() == 3 && (unified ? parts[0] == "0" : HasCpu(parts[1]))) return parts[2];
  }
  return "/";
}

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
  for (const Hierarchy& hierarchy : Hierarchies(root)) {
    std::string below = OwnCgroup(root, hierarchy.unified);
    // In a container the mount may show only a part of the tree.
    if (hierarchy.top != "/") {
      below = absl::StartsWith(below, hierarchy.top) ? below.substr(hierarchy.top.size()) : "";
    }
    for (;; below.resize(below.rfind('/'))) {
      const double quota = QuotaAt(root + hierarchy.mount_point + below, hierarchy.unified);
      if (quota > 0 && (least == 0 || quota < least)) least = quota;
      if (below.find('/') == std::string::npos) break;
    }
  }
  return static_cast<int>(std::ceil(least));
}

int AvailableCpus() {
  static const int quota = CgroupCpus("");  // read once: a program may create many systems
  const int allowed = std::max(CpusByAffinity(), 1);
  return quota == 0 ? allowed : std::min(allowed, quota);
}

}  // namespace quern::internal
