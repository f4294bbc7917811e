// Finds grains in other datacenters by asking their gateways.

#ifndef QUERN_DATACENTER_SRC_ROUTER_GATEWAY_LOCATOR_H_
#define QUERN_DATACENTER_SRC_ROUTER_GATEWAY_LOCATOR_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "quern/cluster/grain_caller.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"
#include "quern/remoting/network.h"

namespace quern::datacenter {

// Sends a request to one gateway of a datacenter after the other, until one answers with anything
// but UNAVAILABLE or a timeout, or the deadline passes. Starts with the gateway that answered last.
// Executor only.
class Gateways {
 public:
  using Done = std::function<void(StatusOr<remoting::SystemBody>)>;

  // The references must outlive this object and every call; `network` only needs to live until
  // Stop(), and until the calls that wait then have ended.
  Gateways(Registry& registry, remoting::Network& network, Clock& clock, Duration try_timeout)
      : registry_(registry), network_(network), clock_(clock), try_timeout_(try_timeout) {}

  // Calls `done` with a gateway's answer, or with one of these errors:
  //   NOT_FOUND    The datacenter is unknown.
  //   UNAVAILABLE  Reason dc_unreachable: every gateway refused. dc_stale, dc_draining: see
  //                Registry::Find(). No reason: no gateway answered by the deadline.
  void Call(const std::string& datacenter, const remoting::SystemBody& body, Time deadline,
            Done done, Registry::Purpose purpose = Registry::Purpose::kAny);

  // From now on no gateway is asked: a call that waits for one ends with that gateway's answer or
  // the network's error, and later calls get UNAVAILABLE. Must be called before the network is
  // stopped, because that fails the waiting calls, and another try would use the network after its
  // end.
  void Stop() { stopped_ = true; }

 private:
  struct Attempt;
  void Try(const std::shared_ptr<Attempt>& attempt);
  void OnAnswer(const std::shared_ptr<Attempt>& attempt, StatusOr<remoting::SystemBody> answer);

  Registry& registry_;
  remoting::Network& network_;
  Clock& clock_;
  const Duration try_timeout_;
  bool stopped_ = false;
  std::map<std::string, std::string, std::less<>>
      preferred_;  // datacenter -> address that answered last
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
