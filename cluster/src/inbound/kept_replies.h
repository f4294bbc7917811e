// KeptReplies lets the asker of a forwarded ask claim its reply from this node, once the forwarder has left
// (reply_tickets.h).
//
// The forwarder and the asker may run different programs. So the handler gets a copy of the ask, whose reply
// has the layout of this program. That reply then completes the ask of the forwarder and each claim, which
// translate it for their senders.
//
// Thread-safe, except where noted.

#ifndef QUERN_CLUSTER_SRC_NODE_KEPT_REPLIES_H_
#define QUERN_CLUSTER_SRC_NODE_KEPT_REPLIES_H_

#include <memory>
#include <optional>
#include <string>

#include "member/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/runtime/network_inbox.h"

namespace quern::cluster {

class KeptReplies {
 public:
  // `context` must outlive this object.
  explicit KeptReplies(NodeContext& context);

  // Takes an ask that was decoded from `arrived`, and whose call chain ended with `mark`. Returns the message to
  // deliver: a copy if that is a ticket, and nothing if it is a token.
  std::optional<RemoteMessage> Take(const std::string& mark, RemoteMessage ask,
                                    ArrivedMessage& arrived, NetworkInbox& inbox);

  // Returns a function that gives the reply of a token to an ask of this node. It may outlive this object.
  GrainCaller::ClaimHere ClaimHere() const;

  // Returns the token that claims the reply of `ticket`, or "" if that ask has ended. Executor only.
  std::string TokenOf(const std::string& ticket);

 private:
  class Entry;
  struct Table;

  NodeContext& context_;
  const std::shared_ptr<Table> table_;  // an ask may end after this object
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_KEPT_REPLIES_H_
