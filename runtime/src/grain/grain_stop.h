// Deactivates the grains of a stopping system kind by kind, callers before the grains that they
// call. A kind that no other remaining kind has called goes first; among several, the one hosted
// last.
//
//   GrainStop stop(services, live, [&] { return host.Living(); });
//   stop.Run(deadline);                    // late calls may still activate grains
//   Status all = stop.EndAll(deadline);    // no grain is activated any more
//
// Each round deactivates every grain that exists when it begins. Grains that late calls activate
// again belong to the next round. If grains remain after a few more rounds than there are kinds,
// they call each other in a cycle, and EndAll() ends them. The time per kind is limited, so that
// one slow kind does not keep the others from ending. Used only by the thread that stops the
// system.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_STOP_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_STOP_H_

#include <cstddef>
#include <functional>
#include <vector>

#include "grain/activation.h"
#include "grain/live_cells.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class GrainStop {
 public:
  using Living = std::function<std::vector<CellPtr<Activation>>()>;

  // `living` returns the current activations.
  GrainStop(GrainServices& services, LiveCells& live, Living living)
      : services_(services), live_(live), living_(std::move(living)) {}

  // Returns when no grain is left, when the rounds are used up, or at `deadline`. Blocks the
  // thread.
  void Run(Time deadline);

  // Cancels what the remaining grains wait for, and waits until they are gone. May be called again
  // to continue. Blocks the thread.
  //   DEADLINE_EXCEEDED  names the grains that are still running
  Status EndAll(Time deadline);

 private:
  struct Group {
    const GrainKind* kind = nullptr;
    std::vector<CellPtr<Activation>> members;
  };

  std::vector<Group> GroupByKind() const;
  // Removes and returns the group to deactivate next.
  static Group TakeNext(std::vector<Group>& groups);
  // Asks the members to end as fast as their store saves. Returns when all have been asked, at
  // `deadline`, or when the store only fails.
  void Pace(const Group& group, Time deadline);
  void Leave(const Group& group, Time until);
  // Returns the time at which the next kind begins at the latest.
  Time PatienceUntil(Time deadline, size_t groups_left) const;
  Status StillRunning() const;

  GrainServices& services_;
  LiveCells& live_;
  const Living living_;
  bool began_ = false;
  bool in_circles_ = false;  // grains keep activating each other
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_STOP_H_
