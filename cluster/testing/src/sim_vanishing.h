// Lets records of grain state vanish from the store of a simulation, as from a damaged block. Until the loss
// is accepted the oracles stay as they are, so a grain that starts empty is a violation.

#ifndef QUERN_CLUSTER_TESTING_SRC_SIM_VANISHING_H_
#define QUERN_CLUSTER_TESTING_SRC_SIM_VANISHING_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>

#include "quern/testing/sim_cluster.h"

namespace quern::testing {

class SimVanishing {
 public:
  // Creates the grains "0", "1", .. and runs until the census has them: a count cannot show the loss of
  // records that it has never had. The nodes must have SimOptions::guards_store.
  SimVanishing(SimCluster& sim, uint64_t grains);

  // Deletes the record of a grain, unless that is being written.
  void Vanish(const GrainId& id);

  // Runs until the loss is accepted, as by an operator. No ask may be under way.
  void Accept();

  size_t vanished() const { return vanished_.size(); }

 private:
  SimCluster& sim_;
  const std::unique_ptr<Random> random_ = SeededRandom(1);
  const std::unique_ptr<VirtualExecutor> executor_ = sim_.time().NewExecutor();
  const std::unique_ptr<cluster::ControlPlane> plane_ = sim_.store().Connect("disk", *executor_);
  std::set<GrainId> vanished_;
};

}  // namespace quern::testing

#endif  // QUERN_CLUSTER_TESTING_SRC_SIM_VANISHING_H_
