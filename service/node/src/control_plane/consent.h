// Refusals of a start that an operator can override by an id. The id is a digest of the evidence, so it is the same
// at the next start, and a setting that stays in a unit file overrides nothing else. Pure functions.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_CONSENT_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_CONSENT_H_

#include <string>
#include <vector>

#include "quern/cluster_node.h"

namespace quern::internal {

// The facts that tell one occasion from all others.
using Occasion = std::vector<std::string>;

std::string IdOfOccasion(const Occasion& occasion);

// Returns OK if the options accept this loss. Otherwise it returns FAILED_PRECONDITION, and completes `refusal`,
// such as "..; to start without that state", with the setting.
Status RefuseUnlessAccepted(const ClusterNodeOptions& options, const std::string& refusal,
                            const Occasion& occasion);

// The same for the declaration that no other node runs.
Status RefuseUnlessGone(const ClusterNodeOptions& options, const std::string& refusal,
                        const Occasion& occasion);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_CONSENT_H_
