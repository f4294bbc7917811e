// Copies the saves that a node has left uncopied when it crashed. Without this, a failover could lose
// them however old they are. The first keeper reconciles the homes of its datacenter whenever a member
// has left the view, and when it gets that rank, because the keeper before it may not have finished.
// Executor only.

#ifndef QUERN_DATACENTER_SRC_STATE_MIRROR_REPAIR_H_
#define QUERN_DATACENTER_SRC_STATE_MIRROR_REPAIR_H_

#include <cstdint>
#include <set>

#include "home/home_context.h"

namespace quern::datacenter {

class MirrorRepair {
 public:
  // Stop the context's executor before this object is destroyed.
  explicit MirrorRepair(HomeContext& context);

  // Follows a change of HomeContext::view.
  void OnView();

 private:
  // Reconciles the next wanted term, unless a reconciliation is under way.
  void Next();
  void OnReconciled(const HomeInfo& home, const Status& status);

  HomeContext& context_;
  std::set<remoting::ProcessId> members_;
  std::set<uint64_t> wanted_;  // terms
  bool is_first_keeper_ = false;
  bool busy_ = false;
  bool warned_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_MIRROR_REPAIR_H_
