// Identifies processes by what the kernel says about them, which shows that one has exited without
// relying on its pid alone.
//
// In doubt the lease decides: /proc may belong to another pid namespace, hidepid may hide a
// process, and a time namespace shifts start times.

#ifndef QUERN_CLUSTER_SRC_NODE_PROCESS_IDENTITY_H_
#define QUERN_CLUSTER_SRC_NODE_PROCESS_IDENTITY_H_

#include <cstdint>
#include <string>

#include "quern/cluster/view.h"

namespace quern::cluster {

struct ProcessIdentity {
  uint64_t pid = 0;
  uint64_t start_time = 0;   // clock ticks since boot, field 22 of /proc/PID/stat; 0: unknown
  std::string boot_id{};     // boot and pid namespace; empty: unknown
  std::string network_id{};  // boot and network namespace; empty: unknown
  std::string host_name{};   // empty: unknown
};

// Returns the identity of the calling process.
ProcessIdentity OwnProcessIdentity();

// Marks a node of this process as alive, from construction to destruction.
class LivingNode {
 public:
  explicit LivingNode(const remoting::ProcessId& id);
  ~LivingNode();
  LivingNode(const LivingNode&) = delete;
  LivingNode& operator=(const LivingNode&) = delete;

 private:
  const remoting::ProcessId id_;
};

// Returns true only if `member` ran in this boot and pid namespace and has exited: no live process
// has its pid and start time, or it was a node of this process and has no LivingNode any more. A
// zombie without other live threads has exited. False when in doubt. Reads /proc, which takes some
// tens of microseconds. Thread-safe.
bool ProcessIsGone(const Member& member, const ProcessIdentity& own);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PROCESS_IDENTITY_H_
