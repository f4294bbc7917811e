// PlaneEpochs reads how far the epochs of a control plane have come, and raises them above those that an
// earlier one has left in a state store. For a single thread, which all functions block.

#ifndef QUERN_DATACENTER_INTERNAL_PLANE_EPOCHS_H_
#define QUERN_DATACENTER_INTERNAL_PLANE_EPOCHS_H_

#include <cstdint>
#include <string>
#include <utility>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/former_store.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

// How far the epochs of a control plane have come. It is stored, so new fields go to the end.
struct PlaneMark {
  uint64_t id = 0;      // of its identity; 0: it has none yet
  uint64_t number = 0;  // its incarnation, or the era of a global one
  uint64_t view_version = 0;
};

class PlaneEpochs {
 public:
  struct Options {
    cluster::ControlPlane& plane;
    std::string cluster;
    bool is_global = false;  // its epochs are the terms of homes
    Duration lease;
    Duration timeout;  // of one call
    Logger& logger;
  };

  struct Sight {
    PlaneMark mark = {};
    bool may_have_members = false;
  };

  // `executor` must run on another thread.
  PlaneEpochs(Options options, Executor& executor)
      : options_(std::move(options)), executor_(executor) {}

  //   ABORTED  The control plane is being recovered.
  StatusOr<Sight> Read() const { return Read(options_); }
  static StatusOr<Sight> Read(const Options& options);

  // Takes one step towards an identity whose epochs are all above those of `former`, which may be empty. A
  // control plane that has been used is recovered for that, which takes a lease.
  Status RaiseAbove(const PlaneMark& former) const;

  const Options& options() const { return options_; }

 private:
  Status CreateIdentity(uint64_t number) const;
  Status Recover(const cluster::FormerStore& former) const;

  const Options options_;
  Executor& executor_;
};

}  // namespace quern::internal

#endif  // QUERN_DATACENTER_INTERNAL_PLANE_EPOCHS_H_
