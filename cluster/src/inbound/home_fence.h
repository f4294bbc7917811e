// A HomeFence keeps the order of tells that are forwarded across the move of a home (docs/internals/cluster.md).
// Such a tell is either flushed before later ones, or refused.
//
// Before a node hands out a location in a new term, it asks the members of the former holders what they
// forward, and names them in its answers until they forward nothing. If one is silent, the node raises the
// *floor* of the home instead, and waits until each member of its own cluster has done so. A member refuses
// the forwarded tells that were accepted in a term below the floor. No clock takes part in that.
//
// No caller is directed to a forwarder that has left its cluster. So a tell that has lost its sender's epoch is
// admitted only from a member of this cluster, or from a process that each roll has asked (ForwarderBars).
//
// Floors and bars are kept in memory. A node that finds no member that has them takes the first terms that it sees
// as the floors.
//
// Executor only, except where noted.

#ifndef QUERN_CLUSTER_SRC_NODE_HOME_FENCE_H_
#define QUERN_CLUSTER_SRC_NODE_HOME_FENCE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "inbound/forwarder_bars.h"
#include "member/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/node_extension.h"

namespace quern::cluster {

class HomeFence {
 public:
  using Located = std::function<void(StatusOr<Location>)>;

  // `directory` may be null before the join and after the end.
  HomeFence(NodeContext& context, const std::unique_ptr<GrainDirectory>& directory,
            const std::unique_ptr<GrainCaller>& caller)
      : context_(context), directory_(directory), caller_(caller) {}

  // Returns a function that passes a location in this cluster on to `done`, with the forwarders in former holders
  // of its home.
  Located WithFormerHolders(const GrainId& id, Located done);
  // Returns false if the grain's location may need that. Thread-safe.
  bool IsSettled(const GrainId& id) const;

  // Has this node named as a forwarder for its activation, by the owner and by later holders of the home.
  void Announce(const GrainId& id, const Epoch& epoch) {
    if (directory_ != nullptr) directory_->AnnounceForwarding(id, epoch);
  }

  // Implements Locator::AdmitsForwarded(). Thread-safe.
  bool Admits(uint64_t term) const;
  // Acts as Admits() for a message of a peer, whose term may be kNoTermCrossed.
  bool AdmitsFrom(const remoting::NodeIdentity& from, uint64_t term, const SenderStamp& sender);

  // Raises the floor of a home to this term, and calls `done` when all members have it.
  void Seal(uint64_t term, std::function<void()> done);
  bool IsSealed(uint64_t term) const;
  // Acts as Seal(), but only for the tells that one process forwards.
  void Bar(const remoting::ProcessId& lost, uint64_t term, const std::function<void()>& done);

  // Asks a former holder for its view. `done` gets an answer for ReadMembers(), on the executor.
  void FetchMembers(const NodeExtension::FormerHolder& holder, Time until,
                    std::function<void(StatusOr<remoting::SystemBody>)> done);

  // Fetches the floors from the other members, after the first view.
  void OnView();
  // Answers a ForwardersRequest. Returns false for all other messages.
  bool OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);

 private:
  using Named = std::multimap<uint64_t, Location>;  // forwarders, by the hash of the grain
  using Answered = std::function<void(bool by_all)>;

  struct Roll {
    bool is_complete = false;
    Named named;
    std::optional<ForwarderBars::Processes> asked;  // all members have barred the others
    std::vector<std::function<void()>> waiting;
  };
  // A question to members, and what they have answered.
  struct Round {
    uint64_t term = 0;
    Named named;
    ForwarderBars::Processes asked;         // in former holders
    std::optional<v1::ForwarderBars> bars;  // for the members; without any, they send theirs
    bool has_found_floors = false;          // a member that has answered is not new
  };
  using RoundPtr = std::shared_ptr<Round>;

  NodeExtension& extension() const { return *context_.options.extension; }
  uint64_t FloorOf(uint64_t term) const;
  void Raise(uint64_t term);
  void Merge(const v1::ForwarderBars& bars);
  bool HasFloors();
  void CallTheRoll(uint64_t term);
  void OnHoldersAsked(const RoundPtr& round);
  void AskHolder(const RoundPtr& round, const NodeExtension::FormerHolder& holder, Time until,
                 const std::function<void()>& done);
  void AskOwnCluster(const RoundPtr& round, const std::function<void()>& done);
  void AskMembers(const RoundPtr& round, const View& view, Duration timeout, const Answered& done);
  void End(const RoundPtr& round);
  Location WithNamed(const GrainId& id, Location location);
  void ForwardWaitingTells(uint64_t term);
  remoting::SystemBody Answer(uint64_t term, bool with_bars);

  NodeContext& context_;
  const std::unique_ptr<GrainDirectory>& directory_;
  const std::unique_ptr<GrainCaller>& caller_;
  std::map<uint64_t, Roll> rolls_;       // by term, until it is settled
  std::map<uint64_t, uint64_t> sealed_;  // the floors that all members have, by base term
  std::map<uint64_t, uint64_t> asked_;   // the latest terms of ForwardersRequests, likewise
  ForwarderBars bars_{[this](uint64_t term) { return extension().BaseTermOf(term); }};
  bool fetches_ = false;
  bool is_first_ = false;  // no member had the floors
  std::atomic<bool> has_floors_ = false;
  mutable absl::Mutex mutex_;
  std::map<uint64_t, uint64_t> floors_ ABSL_GUARDED_BY(mutex_);   // by base term
  std::map<uint64_t, uint64_t> settled_ ABSL_GUARDED_BY(mutex_);  // no forwarder precedes these
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_HOME_FENCE_H_
