#include "network/router_call.h"

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/limits.h"
#include "scheduler/admission.h"

namespace quern::internal {

Status CheckNetwork(NetworkServices& services, const std::string& what) {
  if (!services.stopped() && !services.router().empty()) return absl::OkStatus();
  return services.Refused(WithCause(absl::FailedPreconditionError(what + "no network is installed"),
                                    ErrorCause::kNoNetwork));
}

Time RouterDeadline(const NetworkServices& services, Duration timeout) {
  return TimeAfter(TimeAfter(services.clock().Now(), timeout), kRouterGrace);
}

Status WhyUnanswered(const std::string& what, Waiter::Outcome outcome) {
  if (outcome == Waiter::Outcome::kCancelled) {
    return Admission::WhyCancelled(what + "the calling actor is stopping");
  }
  return absl::DeadlineExceededError(what + "the node has not answered");
}

}  // namespace quern::internal
