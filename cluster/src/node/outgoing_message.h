// A RemoteMessage as a Network takes it. It uses memory that its thread keeps from one message to
// the next, so the fiber must not suspend while it exists.
//
//   OutgoingMessage out(network, message);
//   out.wire().grain = id;
//   TellResult sent = out.Tell(peer, message);

#ifndef QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_
#define QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_

#include "quern/remoting/network.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/network_port.h"

namespace quern::cluster {

class OutgoingMessage {
 public:
  // Encodes the message. The caller sets the target.
  OutgoingMessage(remoting::Network& network, const RemoteMessage& message);
  ~OutgoingMessage();

  remoting::UserMessage& wire() { return wire_; }

  // Sends a tell, and completes or fails the message. With kKeep, it is unchanged after kFull.
  enum class IfFull { kFail, kKeep };
  TellResult Tell(const remoting::PeerAddress& peer, RemoteMessage& message,
                  IfFull if_full = IfFull::kFail);

 private:
  // Asks have memory of their own, because a tell would free the strings of the call chain.
  struct Memory {
    remoting::UserMessage tell;
    remoting::UserMessage ask;
  };

  remoting::Network& network_;
  const quern::internal::Scratch<Memory> memory_;
  remoting::UserMessage& wire_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_
