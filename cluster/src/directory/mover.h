// The Mover gives up grains of this member at a bounded rate: its share for each member that has
// joined, and all of them while it is drained. A move is only a deactivation, so it needs no
// agreement: the owner of the partition places the grain again as after any other.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_MOVER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_MOVER_H_

#include <set>
#include <vector>

#include "directory/activation_host.h"
#include "directory/placement_rule.h"

namespace quern::cluster::internal {

class Mover {
 public:
  Mover(DirectoryCore& core, const ActivationHost& host) : core_(core), host_(host) {}

  // Follows a new view, which is already in core.view. `before` may be null.
  void OnView(const View* before);

  // As in GrainDirectory.
  bool CanMove(const GrainId& id) const;
  // Asks the owner to place the grain's next activation on this member, and calls `done` once the owner has that
  // request. Does nothing if the grain must go elsewhere.
  void Keep(const GrainId& id, std::function<void()> done);

 private:
  void StartAfter(Duration delay);
  void Step();
  bool IsDrained() const;
  // Returns true if the grain has been told to end.
  bool Consider(const GrainId& id);
  const Member* JoinerFor(const GrainId& id) const;
  void Announce(const GrainId& id, const remoting::ProcessId& host);

  DirectoryCore& core_;
  const ActivationHost& host_;
  std::set<remoting::ProcessId> joiners_;  // that have not had their share yet
  std::vector<ActivationInfo> left_;       // of the present pass
  double allowance_ = 0;                   // of moves, which grows with each step
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_MOVER_H_
