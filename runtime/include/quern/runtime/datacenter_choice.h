// A DatacenterChoice describes a datacenter instead of naming it. Each spawn chooses anew among the
// datacenters that fit, host the kind and can be used (docs/use/placement.md).
//
//   quern::Datacenter europe = system.In({.region = "eu"});  // the nearest one there
//   quern::Datacenter idle_gpus =
//       system.In({.labels = {"gpu=yes"}, .prefer = quern::Prefer::kLeastLoaded});
//
// Plain values.

#ifndef QUERN_RUNTIME_DATACENTER_CHOICE_H_
#define QUERN_RUNTIME_DATACENTER_CHOICE_H_

#include <cstdint>
#include <string>
#include <vector>

namespace quern {

// Decides between several datacenters that fit.
enum class Prefer : uint8_t {
  kNearest,      // by the measured round trip; the own datacenter comes first
  kLeastLoaded,  // by the load that each datacenter reports
};

// An empty field fits every datacenter.
struct DatacenterChoice {
  std::string region{};
  std::string zone{};
  std::vector<std::string> labels{};  // "key=value"; a datacenter must have all of them
  Prefer prefer = Prefer::kNearest;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_DATACENTER_CHOICE_H_
