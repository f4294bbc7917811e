// The part of members:// that needs no node.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_H_

#include <string>

#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the error with which a node would refuse this list in `control_plane`. A build without NATS
// cannot tell, and returns OK.
Status CheckMembersList(const std::string& list);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_H_
