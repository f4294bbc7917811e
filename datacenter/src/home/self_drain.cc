#include "home/self_drain.h"

namespace quern::datacenter {

// After an outage the nodes reconnect one after the other, so the last ones are cut off for a moment.
void SelfDrain::Update(GlobalPlaneHealth::State state) {
  using enum GlobalPlaneHealth::State;
  const Time now = context_.clock.Now();
  if (std::exchange(state_, state) != state) state_since_ = now;
  const Duration lasted = now - state_since_;
  if (state == kCutOff && lasted >= context_.lease.length / 2) set_unfit_(true);
  if (state == kUsable && lasted >= context_.lease.length) set_unfit_(false);
}

}  // namespace quern::datacenter
