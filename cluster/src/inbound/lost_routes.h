// LostRoutes flushes a route whose host does not answer (docs/internals/cluster.md). The messages that this host has
// forwarded may still be on their way to a member, or wait in its line.
//
// So the flush waits until each member has closed its connections to that process, which it does when the process
// has left the view. Each then names the grains whose messages it has lately forwarded itself, and those members are
// flushed in place of the lost one. The answers serve all routes of the process.
//
// After the move of a home, forwarders may be in its former holders. So their members take part in that roll call.
// If one is given up, the HomeFence refuses what they forward from then on. No member here closes the connections of
// a lost process there, so the HomeFence bars that, and the members are asked once more. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_
#define QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "calls/route_flush.h"
#include "inbound/home_fence.h"
#include "member/node_context.h"

namespace quern::cluster {

class LostRoutes {
 public:
  using Done = std::function<void(bool is_flushed)>;

  LostRoutes(NodeContext& context, GrainCaller& caller, Locator& locator, HomeFence* fence);

  // Implements Locator::FlushLost().
  void Flush(const GrainId& id, const Location& route, Done done);

  // Flushes a member that forwards for an activation. It may be this node.
  void FlushForwarder(const GrainId& id, const Location& host, GrainCaller::Flushed done);

  // Answers a kFlushForType or a kFlushRollCallType.
  void OnRequest(const remoting::UserMessage& wire, remoting::Replier replier);

  // Notes that this node forwards a message of the grain.
  void NoteForwarded(const GrainId& id);

  // Notes whether a process that has left the view is still listened to.
  void SetLingering(const remoting::ProcessId& process, bool lingers);

 private:
  // A Bloom filter of grains, as it travels. A false positive causes a needless flush.
  struct Grains {
    void Add(const GrainId& id);
    bool MayContain(const GrainId& id) const;

    std::string bits;  // empty: none
  };

  // The subject of a roll call.
  struct Roll {
    remoting::ProcessId lost{};
    uint64_t term = 0;  // the former holders of its home are asked; 0: none

    auto operator<=>(const Roll&) const = default;
  };

  struct RollCall {
    size_t open = 0;  // answers
    bool has_failed = false;
    uint64_t floor = 0;          // the home needs it, because a former holder was given up
    uint64_t barred_before = 0;  // the term for the bar of the lost process, until that is set
    GrainId grain;               // that the questions name
    std::vector<std::pair<remoting::PeerAddress, Grains>> forwarders;
    std::vector<Done> waiting;
  };

  bool IsClosed(const remoting::ProcessId& process) const;
  void AgeLater();
  void AfterRollCall(const GrainId& id, const Roll& roll, Done done);
  void CallTheRoll(const GrainId& id, const Roll& roll);
  void AskFormerHolder(const GrainId& id, const Roll& roll,
                       const NodeExtension::FormerHolder& holder);
  void AskMembers(const GrainId& id, const Roll& roll, const View& view, uint64_t floor);
  void NoteSilence(const Roll& roll, uint64_t floor);
  void GiveUp(const Roll& roll, const NodeExtension::FormerHolder& holder);
  void CountAnswer(const Roll& roll);
  void BarAndAskAgain(const Roll& roll);
  void End(const Roll& roll);
  void FlushForwarders(const GrainId& id, const Roll& roll, const Epoch& route, const Done& done);

  NodeContext& context_;
  GrainCaller& caller_;
  HomeFence* const fence_;  // null in a client, which knows no homes
  const std::shared_ptr<RouteFlusher> flusher_;
  std::set<remoting::ProcessId> lingering_;
  std::map<Roll, RollCall> roll_calls_;
  std::map<Roll, Time> awaited_until_;  // the members of former holders
  std::deque<Roll> finished_;           // the oldest first
  Grains recent_;  // forwarded in this period of kTellPatience, or in the one before
  Grains newest_;  // in this one
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_
