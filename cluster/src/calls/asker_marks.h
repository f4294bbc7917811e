// Names the askers that wait for a message so that other processes cannot confuse them with their own
// actors: "/room" becomes "#<process>/room" on the way out, and "/room" again in the process of that
// actor. Grains have the same name everywhere.

#ifndef QUERN_CLUSTER_SRC_NODE_ASKER_MARKS_H_
#define QUERN_CLUSTER_SRC_NODE_ASKER_MARKS_H_

#include <array>
#include <cstring>
#include <span>
#include <string>

#include "quern/cluster/process_id.h"
#include "quern/runtime/internal/reused_memory.h"

namespace quern::cluster {

// Half of the process id is enough to tell processes apart, and leaves room for the path.
using AskerMark = std::array<char, 1 + sizeof(remoting::ProcessId)>;

struct LastAskerMark {
  remoting::ProcessId process{};
  AskerMark mark{};
};

inline AskerMark AskerMarkOf(const remoting::ProcessId& process) {
  const quern::internal::Scratch<LastAskerMark> last;
  if (last->mark[0] == 0 || std::memcmp(&last->process, &process, sizeof process) != 0)
      [[unlikely]] {
    *last = {process, {'#'}};
    ToHex(process).copy(&last->mark[1], sizeof(AskerMark) - 1);
  }
  return last->mark;
}

inline void MarkAskers(std::span<std::string> askers, const remoting::ProcessId& self) {
  for (std::string& asker : askers) {
    // An asker that is marked, as "(reentrant) /room", is part of no cycle.
    if (asker.starts_with('/')) asker.insert(0, AskerMarkOf(self).data(), sizeof(AskerMark));
  }
}

inline void UnmarkAskers(std::span<std::string> askers, const remoting::ProcessId& self) {
  for (std::string& asker : askers) {
    if (asker.size() < sizeof(AskerMark)) continue;
    if (std::memcmp(asker.data(), AskerMarkOf(self).data(), sizeof(AskerMark)) == 0)
      asker.erase(0, sizeof(AskerMark));
  }
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ASKER_MARKS_H_
