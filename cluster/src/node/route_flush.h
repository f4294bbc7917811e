// The messages by which nodes keep the order of a sender when a grain moves (ARCHITECTURE.md, D16).
// A flush is an empty ask that follows the earlier messages of a route, on the same lane. Its reply
// says where they have arrived. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_ROUTE_FLUSH_H_
#define QUERN_CLUSTER_SRC_NODE_ROUTE_FLUSH_H_

#include <memory>
#include <string_view>

#include "quern/cluster/grain_caller.h"
#include "quern/cluster/location_cache.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

inline constexpr std::string_view kFlushType = "quern.cluster.Flush";

// The last entry in the call chain of an ask whose asker does not wait, and may send more meanwhile.
// Such an ask is forwarded like a tell. Older versions take the entry for an asker, which is harmless.
inline constexpr std::string_view kAskerContinues = "(continues)";

// The kind of a GrainId that stands for a remote actor begins with this. The key is its address.
inline constexpr char kActorTargetMark = '@';

class RouteFlusher : public std::enable_shared_from_this<RouteFlusher> {
 public:
  RouteFlusher(remoting::Network& network, Executor& executor, Clock& clock)
      : network_(network), executor_(executor), clock_(clock) {}

  // Call `done` on the executor, unless this object is gone. It gets an empty Location if the node
  // cannot be reached or runs an older version; the order is then no longer in this node's hands.
  void FlushGrain(const GrainId& id, const Location& route, GrainCaller::Flushed done);
  void FlushActor(const GrainId& target, GrainCaller::Flushed done);

 private:
  void Send(remoting::UserMessage flush, const Location& route, GrainCaller::Flushed done);

  remoting::Network& network_;
  Executor& executor_;
  Clock& clock_;
};

// Answers a flush. An empty `reached` stands for the activation that the flush was addressed to.
void AnswerFlush(remoting::Replier replier, const Location& reached);

// Returns the notice that an activation has ended, whose messages this node forwards.
remoting::SystemBody MovedNotice(const GrainId& id, const Epoch& epoch);

// Passes a MovedNotice() or GrainsGone to `caller`. Returns false for all other messages.
bool TakeNotice(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                const remoting::NetworkHandler::ReplySystem& reply, GrainCaller& caller);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ROUTE_FLUSH_H_
