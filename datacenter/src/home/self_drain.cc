#include "home/self_drain.h"

#include <algorithm>
#include <string>

namespace quern::datacenter {

// After an outage the nodes reconnect one after the other, so the last ones are cut off for a moment.
void SelfDrain::Update(GlobalPlaneHealth::State state) {
  using enum GlobalPlaneHealth::State;
  const Time now = context_.clock.Now();
  if (std::exchange(state_, state) != state) state_since_ = now;
  const Duration lasted = now - state_since_;
  if (state == kCutOff && lasted >= context_.lease.length / 2 && !std::exchange(unfit_, true)) {
    context_.logger.Log(LogLevel::kWarn,
                        "this node drains itself until it reaches the global control plane again, "
                        "if other members host all its kinds",
                        {});
  }
  if (state == kUsable && lasted >= context_.lease.length) unfit_ = false;
  if (!unfit_ && !has_drained_) return;
  for (const cluster::MemberInfo& self : context_.view.members) {
    if (self.address.process_id != context_.self) continue;
    const bool drains = unfit_ && OthersHostAllKindsOf(self);
    has_drained_ = has_drained_ || drains;
    if (has_drained_ && (drains ? self.active : self.drained)) set_unfit_(drains);
  }
}

// A drained node activates nothing, so it would take a kind out of service that only it hosts.
bool SelfDrain::OthersHostAllKindsOf(const cluster::MemberInfo& self) const {
  return std::ranges::all_of(self.kinds, [&](const std::string& kind) {
    return std::ranges::any_of(context_.view.members, [&](const cluster::MemberInfo& other) {
      return &other != &self && other.active && std::ranges::count(other.kinds, kind) > 0;
    });
  });
}

}  // namespace quern::datacenter
