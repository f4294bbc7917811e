// The address of a remote actor: its node, the process that is meant there, and the actor's path in
// that process. The runtime carries it as an opaque string.
//
//   ActorAddress address{peer, "flights.reader@/reader"};
//   StatusOr<ActorAddress> same = ActorAddress::Parse(address.ToString());

#ifndef QUERN_CLUSTER_ACTOR_ADDRESS_H_
#define QUERN_CLUSTER_ACTOR_ADDRESS_H_

#include <string>
#include <string_view>

#include "quern/cluster/process_id.h"
#include "quern/remoting/limits.h"
#include "quern/remoting/network.h"
#include "quern/runtime/network_port.h"

namespace quern::cluster {

struct ActorAddress {
  // "127.0.0.1:40123#<32 hex digits>.17/user/reader"
  std::string ToString() const;

  // Parses what ToString() returned.
  //   INVALID_ARGUMENT  `text` is not such a string.
  static StatusOr<ActorAddress> Parse(std::string_view text);
  // As Parse(), into this object, whose memory is reused.
  Status Assign(std::string_view text);

  remoting::PeerAddress peer;
  // As LocalActor::ToString(). Addresses that the first version has stored begin with the kind:
  // "flights.reader@/user/reader".
  std::string path;
};

// The two parts of the path in a message: "flights.reader@.17/user/reader". The kind says how the
// message is decoded; it is empty if there is none.
struct ActorPath {
  std::string_view kind;
  std::string_view path;
};
ActorPath SplitActorPath(std::string_view wire_path);

// Sends `message` to the actor and completes it with the reply. Thread-safe; `network` must outlive
// the reply.
TellResult SendToActor(remoting::Network& network, const ActorAddress& address,
                       RemoteMessage message);

// Returns why Network::Tell refused a message of `bytes` bytes. The text begins with `what`.
//   INVALID_ARGUMENT    The message is too large (reason message_too_large).
//   RESOURCE_EXHAUSTED  There is no credit left.
//   UNAVAILABLE         The peer cannot be reached.
Status WhyNotSent(const std::string& what, size_t bytes, TellResult sent,
                  const remoting::PeerAddress& peer,
                  size_t bytes_max = remoting::limits::kMessageBytesMax);

// Sends a request to the node of an actor, given by its address, as ActorRouter::RequestActor().
// Thread-safe; `network` must outlive the answer.
void SendActorRequest(remoting::Network& network, ActorRequest request, Duration timeout,
                      ActorRouter::FoundDone done);

// Returns the system message that makes a member spawn an actor, or have another one do it. The
// datacenter in `spawn` is ignored.
remoting::SystemBody SpawnRequestFor(const ActorSpawn& spawn);

// Returns the actor's address from the answer to that message, or the answer's error.
//   DATA_LOSS  The reply is malformed.
StatusOr<std::string> SpawnedAddress(const StatusOr<remoting::SystemBody>& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_ACTOR_ADDRESS_H_
