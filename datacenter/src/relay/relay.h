// A Relay tells other members of its datacenter what has changed in this node's table, and collects
// their loads. Every node has one, but members ask only the two that watch the global control plane.
//
// Renewals are not passed on. A reply names the age of the records that are overdue, and one bound for
// all others. So each member judges staleness by its own clock, also after its relays have fallen silent.
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_RELAY_RELAY_H_
#define QUERN_DATACENTER_SRC_RELAY_RELAY_H_

#include <cstdint>
#include <map>

#include "base/message_table.h"
#include "quern/remoting/network.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

namespace v1 {
class RelayReply;
}

class Relay {
 public:
  // The references must be valid until the context's executor stops.
  Relay(RegistryContext& context, remoting::Network& network, MessageTable& messages);

  // Returns the mean of `own_load` and the loads of the members that have asked lately.
  uint32_t MeanLoad(uint32_t own_load);

 private:
  struct Follower {
    Time asked;
    uint32_t load = 0;
  };

  v1::RelayReply ChangesSince(uint64_t version) const;
  void HintSoon();
  void ForgetSilentFollowers();

  RegistryContext& context_;
  remoting::Network& network_;
  std::map<remoting::PeerAddress, Follower> followers_;
  bool hints_soon_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_RELAY_RELAY_H_
