// A GatewayOrder says in which order one process tries the gateways of a datacenter. The first place
// goes round by weight, as in the smooth weighted round-robin of nginx. Gateways that have failed lately
// come last.
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_ROUTER_GATEWAY_ORDER_H_
#define QUERN_DATACENTER_SRC_ROUTER_GATEWAY_ORDER_H_

#include <cstdint>
#include <map>
#include <vector>

#include "quern/datacenter/registry.h"

namespace quern::datacenter {

class GatewayOrder {
 public:
  // Returns the gateways of `info` in the order for the next request.
  std::vector<remoting::PeerAddress> Next(const DatacenterInfo& info, Time now);

  void OnAnswer(const remoting::PeerAddress& gateway, Time now);
  void OnFailure(const remoting::PeerAddress& gateway, Time avoid_until);

  // Returns true if the gateway has answered since then, and not failed afterwards.
  bool HasAnsweredSince(const remoting::PeerAddress& gateway, Time since) const;

 private:
  struct Standing {
    int64_t credit = 0;
    Time answered = Time::min();
    Time avoid_until = Time::min();
  };

  std::map<remoting::PeerAddress, Standing> gateways_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_GATEWAY_ORDER_H_
