// Converts between a Location and the directory's answer.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "quern/cluster/location_cache.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster::internal {

inline constexpr int kFurtherForwardersMax = 4096;  // read from one answer

// Returns the chain of Location::previous as a list.
inline std::vector<Location> ForwardersOf(const Location& location) {
  std::vector<Location> hosts;
  for (const Location* host = location.previous.get(); host != nullptr; host = host->previous.get())
    hosts.push_back({.peer = host->peer, .epoch = host->epoch, .is_local = host->is_local});
  return hosts;
}

inline void SetForwarders(const std::vector<Location>& hosts, Location* location) {
  location->previous = nullptr;
  for (Location host : std::views::reverse(hosts)) {
    host.previous = std::move(location->previous);
    location->previous = std::make_shared<const Location>(std::move(host));
  }
}

// `self` is this process, or empty if no location can be in it.
inline Location LocationIn(const v1::Activation& activation, const remoting::ProcessId& self) {
  const remoting::ProcessId process = ProcessIdFromBytes(activation.process_id());
  return {.peer = {activation.address(), process},
          .epoch = FromProto(activation.epoch()),
          .is_local = process == self && self != remoting::ProcessId{}};
}

inline Location LocationIn(const v1::LocateReply& reply, const remoting::ProcessId& self) {
  Location location = LocationIn(reply.activation(), self);
  if (!reply.has_previous()) return location;
  std::vector<Location> hosts = {LocationIn(reply.previous(), self)};
  for (int i = 0; i < std::min(reply.previous().further_size(), kFurtherForwardersMax); ++i)
    hosts.push_back(LocationIn(reply.previous().further(i), self));
  SetForwarders(hosts, &location);
  return location;
}

inline void SetLocation(const Location& location, v1::Activation* activation) {
  ToProto(location.epoch, activation->mutable_epoch());
  activation->set_address(location.peer.address);
  activation->set_process_id(ToBytes(location.peer.process_id));
}

// The first of `hosts` must be the latest, because older versions read no other.
inline void SetForwarders(const std::vector<Location>& hosts, v1::LocateReply* reply) {
  if (hosts.empty()) return;
  SetLocation(hosts.front(), reply->mutable_previous());
  for (size_t i = 1; i < hosts.size(); ++i)
    SetLocation(hosts[i], reply->mutable_previous()->add_further());
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCATED_H_
