// RelayedAsks knows the asks of peers that this node has forwarded, and whose replies would pass it. A node
// that leaves hands them back: their askers then claim the replies from the new hosts (reply_tickets.h). The
// asks themselves stay where they are, so they keep their order. Thread-safe, except where noted.

#ifndef QUERN_CLUSTER_SRC_NODE_RELAYED_ASKS_H_
#define QUERN_CLUSTER_SRC_NODE_RELAYED_ASKS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "calls/grain_call.h"
#include "quern/cluster/location_cache.h"

namespace quern::cluster {

// One attempt of a call that has a ticket or a token.
struct AskRelay {
  const std::weak_ptr<GrainCall> call;
  const Location host;
  const std::string mark;          // the ticket or the token
  std::atomic<bool> taken{false};  // by the reply or by the hand-back, whichever is first
};

// Replies and timers hold weak pointers, because they may arrive after its end.
class RelayedAsks : public std::enable_shared_from_this<RelayedAsks> {
 public:
  struct Parts {
    GrainCaller::Options options;
    remoting::Network& network;
    Executor& executor;
    Clock& clock;
    // Sends the ask of a call to `host`, with `token` in its call chain.
    std::function<void(GrainCallPtr, const Location& host, const std::string& token)> claim;
  };
  using RelayPtr = std::shared_ptr<AskRelay>;

  explicit RelayedAsks(Parts parts) : parts_(std::move(parts)) {}

  void SetClaimHere(GrainCaller::ClaimHere claim) { claim_here_ = std::move(claim); }

  // Gives a ticket to a call that is about to go to `host`, and adds that to `chain`. Returns null if the
  // asker is not a peer. Otherwise pass the result to NoteSent() once the ask is sent.
  RelayPtr Begin(const GrainCallPtr& call, const Location& host, std::vector<std::string>& chain);
  void NoteSent(const RelayPtr& relay);

  // Returns true if the caller must ignore this reply: the ask was handed back, or its reply is claimed.
  bool Intercepts(const GrainCallPtr& call, const remoting::UserReply& reply);

  // Begins to hand back the asks that were sent since the last call. Executor only.
  void HandBack();

 private:
  static constexpr size_t kPruneAtLeast = 64;

  void Claim(const GrainCallPtr& call, const Location& host, const std::string& token);
  // Returns false if the call has no time left.
  bool ClaimLater(const GrainCallPtr& call, const RelayPtr& failed);
  void AskForToken(const RelayPtr& relay, const GrainCall& call);

  const Parts parts_;
  GrainCaller::ClaimHere claim_here_;
  std::atomic<uint64_t> tickets_{0};
  absl::Mutex mutex_;
  std::vector<std::weak_ptr<AskRelay>> sent_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = kPruneAtLeast;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_RELAYED_ASKS_H_
