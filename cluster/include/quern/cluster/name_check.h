// The look-up of a named actor is a message to the grain of its name. With several datacenters, the first
// message to a grain gives it a home for good. So a router checks first whether the name has one. Users
// never include this header.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_NAME_CHECK_H_
#define QUERN_CLUSTER_NAME_CHECK_H_

#include <functional>

#include "quern/remoting/network.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/network_port.h"

namespace quern::cluster {

// Calls `done` with OK if a message to the name claims nothing, with NameIsFree() if the name has no
// home, or with the reason why that is unknown. It runs on an executor, and so does `done`.
using NameCheck =
    std::function<void(const GrainId& id, Time deadline, std::function<void(Status)> done)>;

// Returns NOT_FOUND.
Status NameIsFree(const GrainId& id);

inline bool IsLookUp(const GrainId& target, const RemoteMessage& message) {
  return quern::internal::IsNamedKind(target.kind) &&
         message.type_name() == quern::internal::kFindNamedType;
}

// Runs `check` on the executor. Then passes the look-up to `route`, or fails it.
void RouteLookUp(const GrainId& target, RemoteMessage message, Executor& executor, Clock& clock,
                 NameCheck check, std::function<void(RemoteMessage)> route);

// Return a client's request for a check, and the result in the answer of a node.
remoting::SystemBody NameRequestFor(const GrainId& id);
Status ReadNameReply(const GrainId& id, const StatusOr<remoting::SystemBody>& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NAME_CHECK_H_
