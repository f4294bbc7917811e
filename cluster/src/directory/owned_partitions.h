// The partitions that the view assigns to this member, and the reports that they still lack. A
// member may act as owner of a partition only when every possible host has reported on it.
//
//   const std::vector<bool> kept = partitions.OnView(continuous, hosts);
//   partitions.RequestReports();
//   if (partitions.AddReport(number, host)) ..   // complete: continue with its grains

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_OWNED_PARTITIONS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_OWNED_PARTITIONS_H_

#include <map>
#include <set>
#include <vector>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class OwnedPartitions {
 public:
  using Processes = std::set<remoting::ProcessId>;

  explicit OwnedPartitions(DirectoryCore& core) : core_(core) {}

  // Follows a new view, which is already in core.view. `continuous`: it directly follows the last
  // one. `hosts` are its members that may have activations. Returns for each partition whether what
  // is known about it remains valid.
  std::vector<bool> OnView(bool continuous, const Processes& hosts);

  // Records a host's report. Returns true if no other report on that partition is missing now.
  bool AddReport(uint32_t partition, const remoting::ProcessId& host);

  // Requests the missing reports, repeatedly until none is missing.
  void RequestReports();

  bool Owns(const GrainId& id) const;

  // Returns true if this member may act for the partition now.
  bool Serves(uint32_t partition) const;

  // Returns for each partition whether this member owns it and has all reports on it.
  std::vector<bool> Complete() const;

  // Returns the hosts whose reports on the partition are missing.
  const Processes& missing(uint32_t partition) const { return partitions_[partition].missing; }

  void FillStats(DirectoryStats* stats) const;
  void Reset();

 private:
  struct Partition {
    bool owned = false;
    Processes missing;  // hosts that have not reported
  };

  // Returns a request for each host whose reports are missing.
  std::map<remoting::ProcessId, v1::ReportWanted> MissingReports() const;

  void SendRequests();

  DirectoryCore& core_;
  std::vector<Partition> partitions_;
  bool requesting_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_OWNED_PARTITIONS_H_
