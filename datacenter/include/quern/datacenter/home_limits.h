// The limits of homes that fail over (docs/operate/datacenters.md).

#ifndef QUERN_DATACENTER_HOME_LIMITS_H_
#define QUERN_DATACENTER_HOME_LIMITS_H_

#include <cstddef>

namespace quern::datacenter {

// The successors of one datacenter.
inline constexpr size_t kSuccessorsMax = 256;
// The homes of grains that a node remembers. Others are read from the global control plane again.
inline constexpr size_t kClaimsCachedMax = 200'000;
// The claims that a node reads or writes at once. Further ones wait for their turn.
inline constexpr size_t kClaimsInFlightMax = 512;

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_HOME_LIMITS_H_
