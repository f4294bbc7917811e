// The actors of other nodes that actors here watch. Each watch ends with exactly one call of
// on_ended: when the actor's node reports its end, or when that node or this one has left the view.
//
// The order to watch is idempotent and is sent again until it is answered. The other side
// (ActorWatchers) repeats its report likewise, so no lost message and no broken connection loses
// the end of an actor.
//
// Executor only, which must be stopped before this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHES_H_
#define QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/actor_wire.h"
#include "quern/remoting/network.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/remote_actor.h"

namespace quern::cluster {

// Sends a system message to a process, and passes on its answer or an error.
using CallPeer = std::function<void(const remoting::PeerAddress& to, remoting::SystemBody body,
                                    std::function<void(StatusOr<remoting::SystemBody>)> done)>;

// Returns the pause before attempt number `tries` + 1: 50 ms, then twice the last one, up to 1 s.
Duration RetryPause(int tries);

class ActorWatches {
 public:
  using WatchPtr = std::shared_ptr<const ActorWatch>;

  // `is_member` returns whether the latest view has a process, or that of another datacenter may.
  ActorWatches(CallPeer call, std::function<bool(const remoting::ProcessId&)> is_member,
               Executor& executor)
      : call_(std::move(call)), is_member_(std::move(is_member)), executor_(executor) {}

  // Begin and end a watch, as ActorRouter::WatchActor() and UnwatchActor(). A watch fails with:
  //   RESOURCE_EXHAUSTED  More than kWatchesPerPeerMax actors of that process would be watched.
  //   PERMISSION_DENIED   The node belongs to another cluster, or is an older one of another datacenter.
  //   UNAVAILABLE         This node has left its cluster.
  void Watch(const std::string& address, const WatchPtr& watch);
  void Unwatch(const std::string& address, const WatchPtr& watch);

  // Handles the report of a process that some of its actors have ended.
  void OnEnded(const remoting::ProcessId& process, const std::vector<std::string>& actors);

  // Repeats the orders for all watches in a process, which may have forgotten them.
  void Renew(const remoting::ProcessId& process);

  bool Has(const remoting::ProcessId& process) const { return processes_.contains(process); }

  // Ends all watches in a process that has left the view: its node is lost.
  void ForgetProcess(const remoting::ProcessId& process);

  // Ends all watches, because this node has left the view or is being destroyed.
  void Stop();

 private:
  struct Watched {
    remoting::PeerAddress peer;
    uint64_t number = 0;  // distinguishes it from earlier watches of the actor
    int tries = 0;
    bool confirmed = false;  // the other node has answered
    bool renewing = false;   // it was asked again, and has not answered that
    std::vector<WatchPtr> watches;
  };
  using Actors = std::map<std::string, Watched>;

  Watched* Find(const remoting::ProcessId& process, const std::string& actor, uint64_t number);
  void Ask(const remoting::ProcessId& process, const std::string& actor, uint64_t number);
  void OnAnswer(const remoting::ProcessId& process, const std::string& actor, uint64_t number,
                const StatusOr<WatchState>& state);
  // Removes a watched actor. Returns nothing if it is not watched.
  std::optional<Watched> Take(const remoting::ProcessId& process, const std::string& actor);
  static void End(const Watched& watched, bool node_lost);

  const CallPeer call_;
  const std::function<bool(const remoting::ProcessId&)> is_member_;
  Executor& executor_;
  bool stopped_ = false;
  uint64_t last_number_ = 0;
  std::map<remoting::ProcessId, Actors> processes_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHES_H_
