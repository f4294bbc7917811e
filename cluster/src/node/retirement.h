// Retirement sweeps the control plane for the records of ended grains and free locks that their last owners
// have left behind (docs/internals/stores.md). Only the coordinator does so. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_RETIREMENT_H_
#define QUERN_CLUSTER_SRC_NODE_RETIREMENT_H_

#include <memory>
#include <string>

#include "member/node_context.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/grain_directory.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class NodeLocks;
class StateEraser;

class Retirement {
 public:
  // All must outlive it.
  Retirement(NodeContext& node, ControlPlane& plane, GrainDirectory& directory, NodeLocks& locks);
  ~Retirement();

  void OnView(const View* previous);

 private:
  bool IsCoordinator() const;
  void Update();
  void SweepAt(Time time);

  // The steps of a sweep.
  void Scan(Table table, const std::string& cursor);
  void OnPage(Table table, const RecordPage& page, Duration took);
  void Examine(const Record& record);
  void ContinueAfter(Duration pause, Table table, const std::string& cursor);
  void EndSweep();

  NodeContext& node_;
  ControlPlane& plane_;
  GrainDirectory& directory_;
  NodeLocks& locks_;
  const std::shared_ptr<StateEraser> eraser_;  // shared with its callbacks
  bool sweeps_ = false;                        // this node is in charge

  Time due_ = kNever;  // the next sweep
  Executor::TimerId timer_ = 0;
  bool is_sweeping_ = false;
  bool is_wanted_again_ = false;
  Time began_at_;
  Time rests_until_ = Time::min();
  int inspections_ = 0;  // under way
  support::Lifetime lifetime_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_RETIREMENT_H_
