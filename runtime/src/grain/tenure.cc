#include "grain/tenure.h"

#include <algorithm>

#include "quern/runtime/event_stream.h"
#include "quern/runtime/lifecycle_events.h"

namespace quern::internal {

GrainInfo Tenure::Info(Time last_active) const {
  GrainInfo info{.id = id_, .epoch = epoch_, .state = state()};
  // An activation may end without ever having been active.
  const int64_t since = active_since_.load(std::memory_order_relaxed);
  if (info.state != ActivationState::kActivating && since != kNotYet) {
    info.active_since = Time(Duration(since));
    info.idle = std::max(services_.clock().Now() - last_active, Duration::zero());
  }
  return info;
}

Status Tenure::FencedError(const std::string& operation) const {
  if (abandoned()) return absl::UnavailableError(operation + ": its activation was ended by force");
  const bool by_home = home_lease_ != nullptr && services_.lease().valid();
  return by_home ? HomeLeases::ExpiredError(operation) : NodeLease::ExpiredError(operation);
}

void Tenure::NoteActive(Time since) {
  active_since_.store(since.time_since_epoch().count(), std::memory_order_relaxed);
  state_.store(ActivationState::kActive, std::memory_order_release);
  services_.events().PublishWith(
      [&] { return GrainActivated{id_, epoch_, services_.clock().Now()}; });
}

void Tenure::NoteEnded(const Status& why) const {
  const auto now = [&] { return services_.clock().Now(); };
  if (was_active()) {
    services_.events().PublishWith([&] { return GrainDeactivated{id_, epoch_, why, now()}; });
  } else {
    services_.events().PublishWith([&] { return GrainActivationFailed{id_, why, now()}; });
  }
}

void Tenure::Abandon() {
  abandoned_.store(true, std::memory_order_relaxed);
  NoteEnding();
}

}  // namespace quern::internal
