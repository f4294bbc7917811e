// A RelayFollower keeps this node's table up to date from the relays of its datacenter. It asks them in
// turn, and at once after a hint or when the other one has failed. So one relay that works is enough.
//
//   follower.SetRelays(relays);  // after each view
//   follower.Poll(load);         // once per period
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_RELAY_RELAY_FOLLOWER_H_
#define QUERN_DATACENTER_SRC_RELAY_RELAY_FOLLOWER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/message_table.h"
#include "quern/remoting/network.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

namespace v1 {
class RelayReply;
}

class RelayFollower {
 public:
  // Calls `on_lost` after each failure that leaves no relay. The references must be valid until the
  // context's executor stops.
  RelayFollower(RegistryContext& context, remoting::Network& network, MessageTable& messages,
                std::function<void()> on_lost);

  // Sets the relays other than this node, and asks the new ones.
  void SetRelays(const std::vector<remoting::PeerAddress>& relays);

  // Asks the next relay, and reports this node's load.
  void Poll(uint32_t load);

  // Says whether the relays' measurements go into the table. They do not while this node has its own.
  void SetTakesReach(bool takes);

  // Returns true if the last request to each relay has failed, or if there is none.
  bool lost() const;

 private:
  struct Known {
    std::string id;
    Reach reach{};
  };
  struct Source {
    remoting::PeerAddress relay;
    uint64_t serial = 0;  // tells it from a former source with the same relay
    uint64_t version = 0;
    uint64_t resets = 0;                // of the table, at the last request
    std::map<uint32_t, Known> known{};  // by the relay's numbers
    bool asking = false;
    bool asks_again = false;
    bool failed = false;
  };

  void Ask(Source& source);
  void AskOthers(const Source& source);
  void OnReply(Source& source, Time asked, const StatusOr<v1::RelayReply>& reply);
  void TakeRecords(Source& source, const v1::RelayReply& reply);
  // Returns true if the relay newly calls a datacenter unreachable.
  bool TakeConditions(Source& source, Time asked, const v1::RelayReply& reply);
  void PublishReach();

  RegistryContext& context_;
  remoting::Network& network_;
  const std::function<void()> on_lost_;
  std::vector<Source> sources_;
  uint64_t last_serial_ = 0;
  size_t next_ = 0;
  uint32_t load_ = 0;
  bool takes_reach_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_RELAY_RELAY_FOLLOWER_H_
