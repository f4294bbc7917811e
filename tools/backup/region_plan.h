// A RegionPlan says which records of the global store belong to a region, and what the new home rule answers for each
// grain. It holds the ids of all global grains in memory. For a single thread, which all functions block.

#ifndef QUERN_TOOLS_BACKUP_REGION_PLAN_H_
#define QUERN_TOOLS_BACKUP_REGION_PLAN_H_

#include <map>
#include <set>
#include <string>

#include "home/claim_record.h"
#include "tools/backup/home_patterns.h"
#include "tools/backup/plane_store.h"
#include "tools/region_argument.h"

namespace quern::tools {

class RegionPlan {
 public:
  // The arguments must outlive it. `regions` has the region of each datacenter that has one already.
  RegionPlan(const Region& region, const HomePatterns& patterns,
             const std::map<std::string, std::string>& regions)
      : region_(region), patterns_(patterns), regions_(regions) {}

  // Reads the datacenters, homes and states, and changes nothing.
  //   FAILED_PRECONDITION  A datacenter or the home of a grain is unknown, or a home cannot be changed.
  Status Survey(PlaneStore& global, Store& states);

  // Records the rule in the claims and notes that nodes compare with their program (service/node/src/homes/home_check.h).
  Status RecordRule(PlaneStore& global, const std::string& version) const;

  const std::set<GrainId>& moving() const { return moving_; }
  // Returns one of those that is mirrored, or null.
  const GrainId* mirrored() const { return mirrored_; }
  // Returns the patterns with a '*' that fit no grain with a state or a claim.
  const std::set<std::string>& unused() const { return unused_; }

 private:
  Status ReadDatacentersAndClaims(PlaneStore& global);
  Status ReadSamples(PlaneStore& global);
  Status RecordClaims(PlaneStore& global, std::set<std::string>& global_kinds) const;
  Status Add(const StoredState& state);
  Status CheckSchedules(const StoredState& page, const std::string& home) const;
  std::string PresentHomeOf(const StoredState& state) const;

  const Region& region_;
  const HomePatterns& patterns_;
  const std::map<std::string, std::string>& regions_;
  std::set<std::string> datacenters_;
  std::map<GrainId, datacenter::ClaimRecord> claims_;
  std::map<GrainId, std::string> named_;  // the homes of stored grains that the rule must name
  std::set<std::string> unused_ = patterns_.wildcards();
  std::set<GrainId> moving_;
  const GrainId* mirrored_ = nullptr;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_REGION_PLAN_H_
