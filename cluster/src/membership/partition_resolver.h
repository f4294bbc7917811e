// Ends a network partition between members that all reach the control plane, which no lease would end.
// Each renewal names the members that its holder cannot dial. A member that has missed a live one for half
// a lease waits another quarter, lists the leases, and revokes as few as possible so that the rest reach each
// other. Members that decide at the same time compute the same choice from the same records.
//
// Safety does not depend on it, because a revoked lease runs out like any other.
//
// The broken links are in the leases because each change of the view costs work on all members.
// Dead members are not revoked, because that would restart the count of their silence.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_PARTITION_RESOLVER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_PARTITION_RESOLVER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "membership/context.h"
#include "membership/reach_monitor.h"

namespace quern::cluster::internal {

class PartitionResolver {
 public:
  PartitionResolver(MembershipContext& context, const ReachMonitor& reach)
      : context_(context), reach_(reach) {}

  // Takes the step that is due. This member's lease has just been renewed, at `revision`.
  void OnOwnRenewal(uint64_t revision);

 private:
  struct Round {
    Time ends;
    uint64_t own_revision = 0;  // at its beginning; the holders of leases above it live
    bool listing = false;
  };

  bool IsDue() const;
  void Resolve(const std::vector<Record>& leases, uint64_t live_above);

  MembershipContext& context_;
  const ReachMonitor& reach_;
  std::optional<Round> round_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_PARTITION_RESOLVER_H_
