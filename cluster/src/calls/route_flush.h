// The messages by which nodes keep the order of a sender when a grain moves (docs/internals/cluster.md).
// A flush is an empty ask that follows the earlier messages of a route, on the same lane. Its reply
// says where they have arrived. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_ROUTE_FLUSH_H_
#define QUERN_CLUSTER_SRC_NODE_ROUTE_FLUSH_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/grain_caller.h"
#include "quern/cluster/location_cache.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

inline constexpr std::string_view kFlushType = "quern.cluster.Flush";
// These two are about a route whose host does not answer (lost_routes.h). The first has a member of its cluster
// flush it, and the second asks whether a member has closed it. ABORTED means: not yet.
inline constexpr std::string_view kFlushForType = "quern.cluster.Flush.For";
inline constexpr std::string_view kFlushRollCallType = "quern.cluster.Flush.RollCall";

inline bool IsFlush(const remoting::UserMessage& ask) {
  const std::string_view type = ask.type_name;
  return type == kFlushType || type == kFlushForType || type == kFlushRollCallType;
}

// Returns a message of one of those two types. Its body is the id of the process.
remoting::UserMessage AboutLostRoute(std::string_view type, const GrainId& id,
                                     const Location& route);

// Returns false for a success, and for the refusal of a node that does not know or permit the message.
bool NeedsAnotherFlush(const remoting::UserReply& reply);

// The last entry in the call chain of an ask whose asker does not wait, and may send more meanwhile.
// Such an ask is forwarded like a tell. Older versions take the entry for an asker, which is harmless.
inline constexpr std::string_view kAskerContinues = "(continues)";

// A message that is forwarded into a later term of its grain's home has the term in which it was accepted at the end
// of its call chain, before kAskerContinues (home_fence.h). Older versions take that entry for an asker, too.
std::string CrossedTermEntry(uint64_t term);
// Removes that entry and returns its term, or returns 0.
uint64_t TakeCrossedTermEntry(std::vector<std::string>& chain);
inline uint64_t TakeCrossedTerm(std::vector<std::string>& chain) {
  return chain.empty() ? 0 : TakeCrossedTermEntry(chain);
}

// Stands for the term in a tell that has lost its sender's epoch, and stays within its term.
inline constexpr uint64_t kNoTermCrossed = UINT64_MAX;
// Replaces the id of such a tell's sender, which means nothing in other processes. It distinguishes such tells from those of stateless
// workers, which never have an epoch, and from those of older forwarders, which flush nothing before they leave.
inline constexpr uint64_t kSenderWithoutEpoch = UINT64_MAX;

// The kind of a GrainId that stands for a remote actor begins with this. The key is its address.
inline constexpr char kActorTargetMark = '@';

class RouteFlusher : public std::enable_shared_from_this<RouteFlusher> {
 public:
  RouteFlusher(Locator& locator, remoting::Network& network, Executor& executor, Clock& clock)
      : locator_(locator), network_(network), executor_(executor), clock_(clock) {}

  // Call `done` on the executor, unless this object is gone. It gets an empty Location unless the node has answered.
  // The flush of a grain is repeated until it does, or until Locator::FlushLost() succeeds. If `next`, a later
  // location of the grain, is in another cluster, that is asked instead of the Locator. If it does not answer either,
  // `failed` is called instead of `done`.
  void FlushGrain(const GrainId& id, const Location& route, GrainCaller::Flushed done,
                  const Location* next = nullptr, std::function<void()> failed = nullptr);
  void FlushActor(const GrainId& target, GrainCaller::Flushed done);

  // Gives up each flush that fails from now on.
  void Stop() { stopped_ = true; }

 private:
  struct Flush {
    remoting::UserMessage ask;
    Location route;
    std::optional<remoting::PeerAddress> next;
    GrainCaller::Flushed done;
    std::function<void()> failed{};
    int64_t retries = 0;
  };
  using FlushPtr = std::shared_ptr<Flush>;  // its callbacks must be copyable
  using OnReply = void (RouteFlusher::*)(const FlushPtr&, const remoting::UserReply&);

  void Ask(const remoting::PeerAddress& peer, remoting::UserMessage ask, const FlushPtr& flush,
           OnReply on_reply);
  void Send(const FlushPtr& flush);
  void SendAgain(const FlushPtr& flush, Duration pause);
  void OnFlushReply(const FlushPtr& flush, const remoting::UserReply& reply);
  void OnReplyOfNext(const FlushPtr& flush, const remoting::UserReply& reply);
  void FlushLost(const FlushPtr& flush);
  void OnLostFlushed(const FlushPtr& flush, bool is_flushed);

  Locator& locator_;
  remoting::Network& network_;
  Executor& executor_;
  Clock& clock_;
  std::atomic<bool> stopped_ = false;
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
