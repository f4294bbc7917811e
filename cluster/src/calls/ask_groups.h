// The asks of one AskMany(), in groups that each travel as one message. One thread uses it.

#ifndef QUERN_CLUSTER_SRC_NODE_ASK_GROUPS_H_
#define QUERN_CLUSTER_SRC_NODE_ASK_GROUPS_H_

#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "batch/batch_protocol.h"
#include "calls/call_sender.h"
#include "quern/remoting/internal/worker_lanes.h"

namespace quern::cluster {

class AskGroups {
 public:
  AskGroups(CallSender& sender, remoting::Network& network) : sender_(sender), network_(network) {}

  // Adds an ask for another node, and sends its group if that is full.
  void Add(GrainCallPtr call, const Location& location) {
    call->asked = location.epoch;
    call->asked_at = location.peer.process_id;
    std::vector<GrainCallPtr>& calls =
        groups_[{location.peer, call->id.kind, remoting::LaneOfGrain(network_, call->id)}];
    calls.push_back(std::move(call));
    if (calls.size() < kBatchTargetsMax) return;
    sender_.AskTogether(location.peer, std::exchange(calls, {}));
  }

  void SendRest() {
    for (auto& [place, calls] : groups_) {
      if (!calls.empty()) sender_.AskTogether(std::get<0>(place), std::exchange(calls, {}));
    }
  }

 private:
  CallSender& sender_;
  remoting::Network& network_;
  // By lane as well, because a batch must not overtake the earlier tells to any of its grains.
  std::map<std::tuple<remoting::PeerAddress, std::string, size_t>, std::vector<GrainCallPtr>>
      groups_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ASK_GROUPS_H_
