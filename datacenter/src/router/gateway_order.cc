#include "router/gateway_order.h"

#include <algorithm>

namespace quern::datacenter {

std::vector<remoting::PeerAddress> GatewayOrder::Next(const DatacenterInfo& info, Time now) {
  std::erase_if(gateways_, [&](const auto& known) {
    return std::ranges::count(info.gateways, known.first) == 0;
  });
  Standing* first = nullptr;
  int64_t total = 0;
  for (size_t i = 0; i < info.gateways.size(); ++i) {
    Standing& standing = gateways_[info.gateways[i]];
    if (now < standing.avoid_until) continue;
    // Gateways have the weight 0 only if all have, and then they share equally.
    const int64_t weight =
        std::max(i < info.gateway_weights.size() ? info.gateway_weights[i] : 1, 1u);
    standing.credit += weight;
    total += weight;
    if (first == nullptr || standing.credit > first->credit) first = &standing;
  }
  if (first != nullptr) first->credit -= total;
  std::vector<remoting::PeerAddress> order = info.gateways;
  std::ranges::stable_sort(order, {}, [&](const remoting::PeerAddress& gateway) {
    const Standing& standing = gateways_[gateway];
    return &standing == first ? Time::min() : std::max(now, standing.avoid_until);
  });
  return order;
}

void GatewayOrder::OnAnswer(const remoting::PeerAddress& gateway, Time now) {
  Standing& standing = gateways_[gateway];
  standing.answered = now;
  standing.avoid_until = Time::min();
}

void GatewayOrder::OnFailure(const remoting::PeerAddress& gateway, Time avoid_until) {
  Standing& standing = gateways_[gateway];
  standing.answered = Time::min();
  standing.avoid_until = avoid_until;
}

bool GatewayOrder::HasAnsweredSince(const remoting::PeerAddress& gateway, Time since) const {
  const auto found = gateways_.find(gateway);
  return found != gateways_.end() && found->second.answered > since;
}

}  // namespace quern::datacenter
