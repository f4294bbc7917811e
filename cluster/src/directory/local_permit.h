// A LocalPermit names the grains that this member, as their owner, would place on itself in one view without
// asking anything. It does not change, so any thread may read it.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class LocalPermit {
 public:
  // `partitions` are those that this member owns and has all reports on. It is in core.view.
  LocalPermit(const DirectoryCore& core, std::vector<bool> partitions);

  bool Covers(const GrainId& id) const;

  // Returns the location of an activation here whose epoch has that counter.
  Location LocationAt(uint64_t counter) const;

  const std::vector<bool>& partitions() const { return partitions_; }

 private:
  const ViewPtr view_;
  const Member* const self_;
  const std::vector<bool> partitions_;
  // The members among which the hash chooses, by kind.
  std::map<std::string, std::vector<const Member*>, std::less<>> hosts_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_
