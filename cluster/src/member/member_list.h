// The messages by which a client outside the cluster learns the members.
//
//   network.CallSystem(node, MembersRequestFor(known), timeout, [](const auto& answer) {
//     const StatusOr<ViewPtr> members = ReadMembers(answer);
//   });
//
// Pure functions.

#ifndef QUERN_CLUSTER_SRC_NODE_MEMBER_LIST_H_
#define QUERN_CLUSTER_SRC_NODE_MEMBER_LIST_H_

#include <string>

#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Returns the request of a client that has the view `known`; null: none yet.
remoting::SystemBody MembersRequestFor(const ViewPtr& known);
bool IsMembersRequest(const std::string& type);

// Returns a node's answer. It has the view only if the client has another one.
//   DATA_LOSS  The request cannot be parsed.
StatusOr<remoting::SystemBody> AnswerMembersRequest(const remoting::SystemBody& request,
                                                    const View& view, Duration change_after = {});

// Returns MembersReply.change_after_ms of an answer: zero, unless its datacenter lacks the global
// control plane.
Duration ReadChangeAfter(const remoting::SystemBody& answer);

// Returns the view in the answer, or null if the client has it already.
//   DATA_LOSS      The answer cannot be parsed, or is no view.
StatusOr<ViewPtr> ReadMembers(const StatusOr<remoting::SystemBody>& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_MEMBER_LIST_H_
