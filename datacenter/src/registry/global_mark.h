// Keeps a node with another global control plane out of a running datacenter. As a member it would host
// global grains at once, and save their state where no other node reads it.
//
// The coordinator notes in the datacenter's own control plane which global store it uses, and how far the
// datacenter's record has advanced there. A node compares this mark with its global control plane before
// it joins. A mark that differs counts only while it is renewed, because the global control plane may
// have been restored since. CheckGlobalStore() has refused another id, unless an operator has accepted it.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_GLOBAL_MARK_H_
#define QUERN_DATACENTER_SRC_REGISTRY_GLOBAL_MARK_H_

#include <functional>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/datacenter/node.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

// Returns the key of the mark in Table::kLease.
std::string GlobalMarkKey(const cluster::NodeOptions& node);

// Returns OK if the node may join. Blocks the thread, if the mark differs for up to a lease and three renewals.
//   FAILED_PRECONDITION  The running members use another global control plane, or have seen it lose
//                        writes and do not recover. They would pass on records that hide the newer ones.
//   DEADLINE_EXCEEDED    A control plane has not answered within the timeout for joining.
Status CheckGlobalMark(const NodeOptions& options);

// Renews the mark. Executor only.
class GlobalMarkWriter {
 public:
  // The references must be valid until the context's executor has stopped.
  GlobalMarkWriter(const NodeOptions& options, RegistryContext& context,
                   cluster::ControlPlane& own);

  void SetCoordinator(bool is_coordinator) { is_coordinator_ = is_coordinator; }

  // The last member ends the mark, so that the next start need not wait. Calls `done` in either case.
  void OnLeft(bool was_last, std::function<void()> done);

 private:
  void Tick();
  void Renew();
  void Write(bool ended, std::function<void()> done);

  const NodeOptions& options_;
  RegistryContext& context_;
  cluster::ControlPlane& own_;
  bool is_coordinator_ = false;
  bool has_written_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_GLOBAL_MARK_H_
