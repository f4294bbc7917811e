#include "cluster/gateway_routes.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quern::admin {
namespace {

constexpr size_t kSpareStreams = 3;  // a page of the dashboard sends several requests at once
constexpr size_t kRoundTripsKept = 8;
// A gateway that has just been chosen may only be slow to connect, so silence does not count against it yet.
constexpr Duration kTimeToConnect = std::chrono::milliseconds(1500);

}  // namespace

void GatewayRoutes::Choose(Route& route, const remoting::PeerAddress& gateway) {
  route.gateway = gateway;
  route.chosen_at = SystemClock().Now();
  route.spare.clear();
}

std::optional<remoting::ByteStream> GatewayRoutes::Prepare(Destination& datacenter) {
  std::vector<remoting::PeerAddress>& gateways = datacenter.addresses;
  if (gateways.empty()) return std::nullopt;
  const absl::MutexLock lock(&mutex_);
  Route& route = routes_[datacenter.datacenter];
  if (std::ranges::count(gateways, route.gateway) == 0) Choose(route, gateways.front());
  std::ranges::rotate(gateways, std::ranges::find(gateways, route.gateway));
  std::optional<remoting::ByteStream> stream;
  if (!route.spare.empty()) {
    stream = std::move(route.spare.front());
    route.spare.pop_front();
  }
  while (route.spare.size() < kSpareStreams)
    route.spare.push_back(streams_.StartOpen(route.gateway, kStreamName));
  return stream;
}

void GatewayRoutes::Note(const PeerAnswer& answer) {
  const std::vector<remoting::PeerAddress>& gateways = answer.from.addresses;
  const absl::MutexLock lock(&mutex_);
  const auto found = routes_.find(answer.from.datacenter);
  if (found == routes_.end() || gateways.empty() || found->second.gateway != gateways.front())
    return;
  Route& route = found->second;
  if (!answer.response.ok()) {
    const bool is_new = SystemClock().Now() - route.chosen_at < kTimeToConnect;
    if (!is_new && gateways.size() > 1)
      Choose(route, gateways[(answer.address + 1) % gateways.size()]);
  } else if (answer.address != 0) {
    Choose(route, gateways[answer.address]);
  } else if (answer.round_trip.has_value()) {
    if (route.round_trips.size() == kRoundTripsKept) route.round_trips.pop_front();
    route.round_trips.push_back(*answer.round_trip);
  }
}

std::optional<Duration> GatewayRoutes::RoundTrip(const std::string& datacenter) const {
  const absl::MutexLock lock(&mutex_);
  const auto found = routes_.find(datacenter);
  if (found == routes_.end() || found->second.round_trips.empty()) return std::nullopt;
  return std::ranges::min(found->second.round_trips);
}

}  // namespace quern::admin
