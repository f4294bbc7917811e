// Reports members that mostly stand still. Such a member seldom answers, so the others report it as well.

#ifndef QUERN_ADMIN_SRC_METHODS_PAUSED_MEMBERS_H_
#define QUERN_ADMIN_SRC_METHODS_PAUSED_MEMBERS_H_

#include <string>
#include <vector>

#include "methods/method.h"

namespace quern::admin {

// Adds a problem for each member that the node knows to stand still, and returns their names. Never waits.
std::vector<std::string> AddPausedMembers(const LocalNode& node, v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_PAUSED_MEMBERS_H_
