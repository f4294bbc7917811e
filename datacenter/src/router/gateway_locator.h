// Finds grains in other datacenters by asking their gateways.

#ifndef QUERN_DATACENTER_SRC_ROUTER_GATEWAY_LOCATOR_H_
#define QUERN_DATACENTER_SRC_ROUTER_GATEWAY_LOCATOR_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "quern/cluster/grain_caller.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"
#include "quern/remoting/network.h"
#include "quern/support/lifetime.h"
#include "router/gateway_order.h"

namespace quern::datacenter {

// Sends a request to one gateway of a datacenter after the other, until one answers with anything
// but UNAVAILABLE or a timeout, or the deadline passes. GatewayOrder says which comes first. Calls that
// wait end as soon as the registry calls their datacenter unreachable. Executor only.
class Gateways {
 public:
  using Done = std::function<void(StatusOr<remoting::SystemBody>)>;

  // The references must outlive this object and every call; `network` only needs to live until
  // Stop(), and until the calls that wait then have ended.
  Gateways(Registry& registry, remoting::Network& network, Clock& clock, Duration try_timeout);

  // Calls `done` with a gateway's answer, or with one of these errors:
  //   NOT_FOUND    The datacenter is unknown.
  //   UNAVAILABLE  With a reason: as Registry::Find(), or dc_unreachable if every gateway refused.
  //                Without one: no gateway answered by the deadline.
  void Call(const std::string& datacenter, const remoting::SystemBody& body, Time deadline,
            Done done, Registry::Purpose purpose = Registry::Purpose::kAny);

  // Acts as Call(), for a request that must not run twice. It goes only to a gateway that has just
  // answered, if need be a ping, and to another one only if it was not sent. So UNAVAILABLE
  // guarantees that it has not run.
  //   DEADLINE_EXCEEDED  The outcome is unknown. Reason dc_unreachable: the link was lost meanwhile.
  void CallOnce(const std::string& datacenter, const remoting::SystemBody& body, Time deadline,
                Done done);

  // From now on no gateway is asked: a call that waits for one ends with that gateway's answer or
  // the network's error, and later calls get UNAVAILABLE. Must be called before the network is
  // stopped, because that fails the waiting calls, and another try would use the network after its
  // end.
  void Stop() { stopped_ = true; }

 private:
  struct Attempt;
  using AttemptPtr = std::shared_ptr<Attempt>;  // shared with its request

  void Begin(Attempt attempt);
  void Try(const AttemptPtr& attempt);
  void Send(const AttemptPtr& attempt, bool pings, Duration timeout);
  void OnAnswer(const AttemptPtr& attempt, StatusOr<remoting::SystemBody> answer);
  void EndUnreachable();
  void Finish(const AttemptPtr& attempt, StatusOr<remoting::SystemBody> result);

  Registry& registry_;
  remoting::Network& network_;
  Clock& clock_;
  const Duration try_timeout_;
  bool stopped_ = false;
  std::map<std::string, GatewayOrder, std::less<>> orders_;  // by datacenter
  uint64_t last_number_ = 0;
  std::map<uint64_t, AttemptPtr> waiting_;  // by number
  // The registry's observer holds it weakly, because the registry may outlive this object.
  support::Lifetime lifetime_;
};

class GatewayLocator : public cluster::Locator {
 public:
  GatewayLocator(HomeRule home, Gateways& gateways) : home_(std::move(home)), gateways_(gateways) {}

  void Locate(const GrainId& id, const Epoch& stale, Time deadline,
              std::function<void(StatusOr<cluster::Location>)> done) override;

 private:
  const HomeRule home_;
  Gateways& gateways_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_GATEWAY_LOCATOR_H_
