// Converts between a Location and the directory's answer.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_

#include <memory>

#include "quern/cluster/location_cache.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster::internal {

// `self` is this process, or empty if no location can be in it.
inline Location LocationIn(const v1::Activation& activation, const remoting::ProcessId& self) {
  const remoting::ProcessId process = ProcessIdFromBytes(activation.process_id());
  return {.peer = {activation.address(), process},
          .epoch = FromProto(activation.epoch()),
          .is_local = process == self && self != remoting::ProcessId{}};
}

inline Location LocationIn(const v1::LocateReply& reply, const remoting::ProcessId& self) {
  Location location = LocationIn(reply.activation(), self);
  if (reply.has_previous()) {
    location.previous = std::make_shared<const Location>(LocationIn(reply.previous(), self));
  }
  return location;
}

inline void SetLocation(const Location& location, v1::Activation* activation) {
  ToProto(location.epoch, activation->mutable_epoch());
  activation->set_address(location.peer.address);
  activation->set_process_id(ToBytes(location.peer.process_id));
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_
