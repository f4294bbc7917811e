// Retirement decides whether a node deletes the records of ended grains and free locks: only once the
// upgrade is final. On the coordinator it also sweeps the control plane for those that their last owners
// have left behind (docs/internals/stored-records.md). Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_RETIREMENT_H_
#define QUERN_CLUSTER_SRC_NODE_RETIREMENT_H_

#include <cstdint>
#include <memory>
#include <string>

#include "member/node_context.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/grain_directory.h"
#include "quern/runtime/network_seat.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class NodeLocks;
class StateEraser;

class Retirement {
 public:
  // All must outlive it.
  Retirement(NodeContext& node, ControlPlane& plane, GrainDirectory& directory, NodeLocks& locks,
             NetworkSeat& seat);
  ~Retirement();

  void OnView(const View* previous);
  // Takes a level that is final in all datacenters.
  void OnFinalLevel(uint32_t level);

 private:
  bool IsFinal() const;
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
  NetworkSeat& seat_;
  const std::shared_ptr<StateEraser> eraser_;  // shared with its callbacks
  uint32_t final_level_;
  bool sweeps_ = false;  // this node is in charge
  bool has_advised_ = false;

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
