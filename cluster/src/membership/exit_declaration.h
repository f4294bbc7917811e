// Carries out an operator's declaration that a member has exited. A wrong one gives two owners, so it is
// refused if the member answers a probe or renews its lease.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_DECLARATION_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_DECLARATION_H_

#include <functional>

#include "membership/context.h"
#include "membership/evictor.h"

namespace quern::cluster::internal {

// Begins the eviction. Fails as Membership::Down().
void DeclareExit(MembershipContext& context, Evictor& evictor, const Member& member,
                 std::function<void(Status)> done);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_DECLARATION_H_
