// LostRoutes flushes a route whose host does not answer (ARCHITECTURE.md, D16). The messages that this host has
// forwarded may still be on their way to a member, or wait in its line.
//
// So the flush waits until each member has closed its connections to that process, which it does when the process
// has left the view. Each then names the grains whose messages it has lately forwarded itself, and those members are
// flushed in place of the lost one. The answers serve all routes of the process. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_
#define QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/node_context.h"
#include "node/route_flush.h"

namespace quern::cluster {

class LostRoutes {
 public:
  using Done = std::function<void(bool is_flushed)>;

  LostRoutes(NodeContext& context, GrainCaller& caller, Locator& locator);

  // Implements Locator::FlushLost().
  void Flush(const GrainId& id, const Location& route, Done done);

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

  struct RollCall {
    size_t open = 0;  // answers
    bool has_failed = false;
    std::vector<std::pair<remoting::PeerAddress, Grains>> forwarders;
    std::vector<Done> waiting;
  };

  bool IsClosed(const remoting::ProcessId& process) const;
  void AgeLater();
  void CallTheRoll(const GrainId& id, const remoting::ProcessId& lost);
  void OnAnswer(const remoting::ProcessId& lost, const remoting::PeerAddress& member,
                const remoting::UserReply& reply);
  void End(const remoting::ProcessId& lost);
  void FlushForwarders(const GrainId& id, const Location& route, const Done& done);

  NodeContext& context_;
  GrainCaller& caller_;
  const std::shared_ptr<RouteFlusher> flusher_;
  std::set<remoting::ProcessId> lingering_;
  std::map<remoting::ProcessId, RollCall> roll_calls_;
  std::deque<remoting::ProcessId> finished_;  // the oldest first
  Grains recent_;  // forwarded in this period of kTellPatience, or in the one before
  Grains newest_;  // in this one
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LOST_ROUTES_H_
