// Packs the protobuf messages that nodes exchange into system messages, and unpacks them.
//
//   network.CallSystem(peer, Pack(request), timeout, [](const StatusOr<SystemBody>& body) {
//     StatusOr<v1::LocateReply> reply = Unpack<v1::LocateReply>(body);
//   });
//
// Pure functions.

#ifndef QUERN_CLUSTER_PROTOCOL_MESSAGE_H_
#define QUERN_CLUSTER_PROTOCOL_MESSAGE_H_

#include <string>

#include "quern/remoting/network.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

namespace v1 {
class ActivationFailure;
}

template <typename M>
remoting::SystemBody Pack(const M& message) {
  return {std::string(M::descriptor()->full_name()), message.SerializeAsString()};
}

// Returns the message, or the error in `body`. DATA_LOSS if it has another type or does not parse.
template <typename M>
StatusOr<M> Unpack(const StatusOr<remoting::SystemBody>& body) {
  if (!body.ok()) return body.status();
  M message;
  if (body->type != M::descriptor()->full_name() || !message.ParseFromString(body->bytes)) {
    return absl::DataLossError("expected " + std::string(M::descriptor()->full_name()) + ", got " +
                               body->type);
  }
  return message;
}

// Convert the reason for which an activation failed before it served anything. FromProto() returns
// it with the mark of an activation's outcome.
void ToProto(const Status& failure, v1::ActivationFailure* out);
Status FromProto(const v1::ActivationFailure& failure);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROTOCOL_MESSAGE_H_
