// Closes the era on this node when one of its connections to the global control plane reports lost writes.
// The keepers learn that from its next request. When a later era opens, the connections accept the store
// as it is. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_LOSS_WATCH_H_
#define QUERN_DATACENTER_SRC_HOME_LOSS_WATCH_H_

#include <memory>
#include <vector>

#include "home/home_context.h"
#include "quern/datacenter/global_plane_health.h"

namespace quern::datacenter {

class LossWatch {
 public:
  // Skips null planes. Stop the context's executor before this object is destroyed.
  LossWatch(HomeContext& context, std::vector<cluster::ControlPlane*> planes,
            std::shared_ptr<GlobalPlaneHealth> health);

 private:
  void Tick();
  void OnEra();

  HomeContext& context_;
  std::vector<cluster::ControlPlane*> planes_;
  const std::shared_ptr<GlobalPlaneHealth> health_;  // outlasts an eviction, as the connections do
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_LOSS_WATCH_H_
