// A RemoteMessage as a Network takes it. It uses memory that its thread keeps from one message to
// the next, so the fiber must not suspend while it exists.
//
//   OutgoingMessage out(network, message);
//   out.SetGrain(id, epoch);
//   TellResult sent = out.Tell(peer, message);

#ifndef QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_
#define QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_

#include <optional>
#include <string>
#include <string_view>

#include "quern/remoting/network.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/internal/short_text.h"
#include "quern/runtime/network_port.h"

namespace quern::cluster {

// Encodes the message into `body`. A message that has waited for the location of its grain is encoded
// on a thread of the network, so no exception may escape.
//   INVALID_ARGUMENT  The message's Codec has thrown.
Status EncodeBody(const RemoteMessage& message, std::string* body);

// Encodes the message in advance, so that the executor need not call its Codec. No effect if that throws.
void EncodeInAdvance(RemoteMessage& message);

class OutgoingMessage {
 public:
  // Encodes the message.
  OutgoingMessage(remoting::Network& network, const RemoteMessage& message);
  ~OutgoingMessage();

  remoting::UserMessage& wire() { return wire_; }

  // Call one of these two before the message is sent or copied. Until then it has the target of the last one.
  void SetGrain(const GrainId& id, const Epoch& epoch) {
    quern::internal::Overwrite(id.kind, &wire_.grain.kind);
    quern::internal::Overwrite(id.key, &wire_.grain.key);
    wire_.target_epoch = epoch;
    wire_.actor_path.clear();
  }
  // The path on the wire is "kind@path", or only `path`.
  void SetActor(std::optional<std::string_view> kind, std::string_view path) {
    wire_.grain.kind.clear();
    wire_.grain.key.clear();
    wire_.target_epoch = {};
    const size_t size = (kind.has_value() ? kind->size() + 1 : 0) + path.size();
    if (wire_.actor_path.size() != size) wire_.actor_path.resize(size);
    char* at = wire_.actor_path.data();
    if (kind.has_value()) {
      at = quern::internal::CopyText(*kind, at);
      *at++ = '@';
    }
    quern::internal::CopyText(path, at);
  }

  // Returns INVALID_ARGUMENT if the message's Codec has thrown, or another node would take it for a
  // different message. Then an ask must not be sent, and Tell() fails the message.
  const Status& encoded() const { return encoded_; }

  // Sends a tell, and completes or fails the message. With kKeep, it is unchanged after kFull.
  enum class IfFull { kFail, kKeep };
  TellResult Tell(const remoting::PeerAddress& peer, RemoteMessage& message,
                  IfFull if_full = IfFull::kFail);

  // Leaves the body with `message`, so that its Codec is not called again.
  void KeepIn(RemoteMessage& message) const;

 private:
  // Asks have memory of their own, because a tell would free the strings of the call chain.
  struct Memory {
    remoting::UserMessage tell;
    remoting::UserMessage ask;
  };

  void Fail(const remoting::PeerAddress& peer, RemoteMessage& message, TellResult sent) const;

  remoting::Network& network_;
  const quern::internal::Scratch<Memory> memory_;
  remoting::UserMessage& wire_;
  Status encoded_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTGOING_MESSAGE_H_
