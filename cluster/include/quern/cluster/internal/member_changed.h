// An event for the timeline of the admin port. It accompanies those of events.h, and also names the
// process and the view. Users never include this header. A plain value.

#ifndef QUERN_CLUSTER_INTERNAL_MEMBER_CHANGED_H_
#define QUERN_CLUSTER_INTERNAL_MEMBER_CHANGED_H_

#include <cstdint>

#include "quern/cluster/view.h"

namespace quern::cluster::internal {

// The pointers are valid only within a callback.
struct MemberChanged {
  enum class Change : uint8_t {
    kFound,  // it is in the first view of this node, which has just joined
    kJoined,
    kDrained,
    kDeparts,  // it has begun to leave
    kLeft,
    kEvicted,
  };

  Change change = Change::kFound;
  const Member* member = nullptr;
  const View* view = nullptr;  // after the change
  bool is_self = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_MEMBER_CHANGED_H_
