// Drains this node while it alone cannot reach the global control plane, so that its global grains move to
// members that can. The drain ends when the node has reached it for a lease. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_SELF_DRAIN_H_
#define QUERN_DATACENTER_SRC_HOME_SELF_DRAIN_H_

#include <functional>
#include <utility>

#include "home/home_context.h"
#include "quern/datacenter/global_plane_health.h"

namespace quern::datacenter {

class SelfDrain {
 public:
  // `set_unfit` acts as NodeInterior::SetUnfit().
  SelfDrain(const HomeContext& context, std::function<void(bool)> set_unfit)
      : context_(context), set_unfit_(std::move(set_unfit)) {}

  // Takes the present state. Call it regularly.
  void Update(GlobalPlaneHealth::State state);

 private:
  const HomeContext& context_;
  const std::function<void(bool)> set_unfit_;
  GlobalPlaneHealth::State state_ = GlobalPlaneHealth::State::kUsable;
  Time state_since_ = context_.clock.Now();
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_SELF_DRAIN_H_
