// The things that a Gossip runs on, if it does not make them itself: those of a simulation, or of a
// node that has an I/O thread and a network already.

#ifndef QUERN_GOSSIP_SRC_NODE_GOSSIP_PARTS_H_
#define QUERN_GOSSIP_SRC_NODE_GOSSIP_PARTS_H_

#include <functional>
#include <memory>
#include <string>

#include "carrier/carrier.h"
#include "carrier/resolver.h"
#include "messaging/bridge.h"
#include "quern/gossip/discovery.h"
#include "quern/gossip/member.h"
#include "quern/gossip/transport_options.h"
#include "quern/remoting/streams.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

class Lifecycle;

// The owner of a Gossip that only its owner may stop. Executor only.
class Host {
 public:
  virtual void OnStart(std::shared_ptr<Lifecycle> lifecycle) = 0;
  virtual void OnMemberChange(MemberChange change, const Member& member) = 0;
  // Called once, before the carrier stops. The host is not used afterwards.
  virtual void OnStop() = 0;

 protected:
  ~Host() = default;
};

// All of these must outlive the Gossip, and the clock also its handles. The Gossip stops the carrier,
// whose id and address it has. GossipOptions::id and ::transport are not used.
struct GossipParts {
  Executor& executor;
  Carrier& carrier;
  Resolver& resolver;
  const Clock& clock;
  Random& random;
  remoting::Streams* streams = nullptr;              // attached; null: there are no streams
  remoting::DatagramTransport* datagrams = nullptr;  // for discovery on the LAN
  std::string bound_address{};                       // empty: the one that the carrier advertises
  bool secure = false;
  std::function<TransportStats()> transport_stats{};  // runs on the executor; may be null
  // For simulations: a wait that runs the executors. Handlers then run on the executor, too.
  WaitFunction simulated_wait{};
  Host* host = nullptr;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_NODE_GOSSIP_PARTS_H_
