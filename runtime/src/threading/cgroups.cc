#include "threading/cgroups.h"

#include <fstream>
#include <sstream>

#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

namespace quern::internal {
namespace {

struct Hierarchy {
  bool unified = false;  // version 2
  std::string top;       // the cgroup that is mounted there
  std::string mount_point;
};

bool Has(const std::string& list, const std::string& controller) {
  return absl::StrContains("," + list + ",", "," + controller + ",");
}

// The kernel writes these characters of a path in octal (fs/proc_namespace.c, show_mountinfo).
std::string Unescaped(const std::string& path) {
  return absl::StrReplaceAll(path,
                             {{"\\040", " "}, {"\\011", "\t"}, {"\\012", "\n"}, {"\\134", "\\"}});
}

std::vector<Hierarchy> Hierarchies(const std::string& root, const std::string& controller) {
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
    if (one.unified || (type == "cgroup" && Has(options, controller))) found.push_back(one);
  }
  return found;
}

// Returns the process's own cgroup in that hierarchy.
std::string OwnCgroup(const std::string& root, const std::string& controller, bool unified) {
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() == 3 && (unified ? parts[0] == "0" : Has(parts[1], controller)))
      return parts[2];
  }
  return "/";
}

}  // namespace

std::vector<Cgroup> OwnCgroups(const std::string& root, const std::string& controller) {
  std::vector<Cgroup> cgroups;
  for (const Hierarchy& hierarchy : Hierarchies(root, controller)) {
    std::string below = OwnCgroup(root, controller, hierarchy.unified);
    // In a container the mount may show only a part of the tree.
    if (hierarchy.top != "/") {
      below = absl::StartsWith(below, hierarchy.top) ? below.substr(hierarchy.top.size()) : "";
    }
    for (;; below.resize(below.rfind('/'))) {
      cgroups.push_back({root + hierarchy.mount_point + below, hierarchy.unified});
      if (below.find('/') == std::string::npos) break;
    }
  }
  return cgroups;
}

}  // namespace quern::internal
