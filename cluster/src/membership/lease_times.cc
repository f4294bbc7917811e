#include "quern/cluster/lease_times.h"

#include <string>

#include "quern/cluster/control_plane_limits.h"

namespace quern::cluster {

Status LeaseTimes::Validate() const {
  const auto text = [](Duration d) {
    return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(d).count()) + " ms";
  };
  if (renew_every <= Duration::zero() || renew_timeout <= Duration::zero()) {
    return absl::InvalidArgumentError(
        "lease times: renew_every and renew_timeout must be above zero");
  }
  if (length > kLeaseLengthMax) {
    return absl::InvalidArgumentError("lease times: length, " + text(length) +
                                      ", is longer than a year, and nobody takes over from a node "
                                      "that has died before it is over");
  }
  if (outage_max < Duration::zero() || outage_max > kLeaseLengthMax) {
    return absl::InvalidArgumentError("lease times: outage_max, " + text(outage_max) +
                                      ", must be from zero to a year");
  }
  const Duration one_try = TimeAfter(Time(renew_every), renew_timeout).time_since_epoch();
  if (fence_at <= one_try) {
    return absl::InvalidArgumentError(
        "lease times: fence_at, " + text(fence_at) +
        ", must be longer than renew_every and renew_timeout together, " + text(one_try));
  }
  if (length - length / 50 < fence_at) {  // clocks may differ by 1 % each way
    return absl::InvalidArgumentError("lease times: length, " + text(length) +
                                      ", must be longer than fence_at, " + text(fence_at) +
                                      ", or others take over while this node still serves");
  }
  return absl::OkStatus();
}

}  // namespace quern::cluster
