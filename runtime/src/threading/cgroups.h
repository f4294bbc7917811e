// Finds the cgroups whose limits apply to this process: cgroups(7), proc_pid_mountinfo(5). Thread-safe.

#ifndef QUERN_RUNTIME_SRC_THREADING_CGROUPS_H_
#define QUERN_RUNTIME_SRC_THREADING_CGROUPS_H_

#include <string>
#include <vector>

namespace quern::internal {

struct Cgroup {
  std::string folder;
  bool unified = false;  // version 2
};

// Returns the cgroup of the process and all above it, in each mounted hierarchy that can have the
// controller, such as "cpu". It reads the files below `root`, which is "" in production.
std::vector<Cgroup> OwnCgroups(const std::string& root, const std::string& controller);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_THREADING_CGROUPS_H_
