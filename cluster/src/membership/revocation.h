// Revokes the lease of a member that may be alive. The lease can never be renewed again, but runs out as
// usual, so a revocation needs no evidence. The holder learns of it at its next renewal, stops and leaves the
// view. If it does not, observers find its lease silent, and evict it after the whole length.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_REVOCATION_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_REVOCATION_H_

#include <functional>
#include <string>

#include "membership/context.h"

namespace quern::cluster::internal {

// Revokes the lease; `why` is for logs. OK also if the lease had ended before, or is missing.
//   UNAVAILABLE  The control plane did not answer, or the holder was faster each time.
void RevokeLease(MembershipContext& context, const Member& holder, const std::string& why,
                 std::function<void(Status)> done);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_REVOCATION_H_
