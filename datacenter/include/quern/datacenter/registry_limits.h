// The limits of the records of datacenters (docs/internals/datacenters.md).

#ifndef QUERN_DATACENTER_REGISTRY_LIMITS_H_
#define QUERN_DATACENTER_REGISTRY_LIMITS_H_

#include <cstddef>

namespace quern::datacenter {

// The gateways of one datacenter. They only locate grains and pass on spawns.
inline constexpr size_t kGatewaysMax = 3;
// The members of one datacenter that watch the global control plane for the others.
inline constexpr size_t kRelaysMax = 2;
// The labels of one datacenter, and those of one DatacenterChoice.
inline constexpr size_t kDatacenterLabelsMax = 64;
// One label of a datacenter, as "key=value".
inline constexpr size_t kDatacenterLabelBytesMax = 255;

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_REGISTRY_LIMITS_H_
