// FinalLevel decides the two protocol levels in the record of a datacenter. The accepted level is the
// one below which this datacenter will not be rolled back. The final level is one that all datacenters
// have accepted, so that they may store what older versions cannot use. Neither ever falls.
//
// Owner only.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_FINAL_LEVEL_H_
#define QUERN_DATACENTER_SRC_REGISTRY_FINAL_LEVEL_H_

#include <cstdint>
#include <vector>

#include "quern/datacenter/registry.h"
#include "quern/datacenter/v1/datacenter.pb.h"

namespace quern::datacenter {

class FinalLevel {
 public:
  // Notes the stored record of this datacenter. Its levels are written again if the record is lost.
  void Remember(const DatacenterInfo& own);

  // Writes the levels. `known` has all records if `is_complete`.
  void Apply(const Authorship& author, const std::vector<DatacenterInfo>& known, bool is_complete,
             v1::Datacenter& record);

 private:
  bool had_record_ = false;
  uint32_t accepted_ = 0;
  uint32_t final_ = 0;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_FINAL_LEVEL_H_
