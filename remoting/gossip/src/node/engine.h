// The state machines of one member, wired together: membership, broadcast, messaging and discovery.
// It copies each change of the view into the Roster, which is what other threads read.
//
// Executor only, and so is the destructor, which stops the member without a word.

#ifndef QUERN_GOSSIP_SRC_NODE_ENGINE_H_
#define QUERN_GOSSIP_SRC_NODE_ENGINE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/hybrid_clock.h"
#include "broadcast/broadcaster.h"
#include "discovery/seeker.h"
#include "messaging/reception.h"
#include "messaging/transmitter.h"
#include "node/extensions.h"
#include "node/gossip_parts.h"
#include "quern/gossip/options.h"
#include "quern/support/alarm.h"
#include "swim/membership.h"

namespace quern::gossip {

class Engine final : private Membership::Observer, private Seeker::Owner {
 public:
  // The thread-safe side of the member. It must outlive the Engine.
  struct Front {
    std::shared_ptr<Bridge> bridge;
    Roster& roster;
    Sender& sender;
    Dispatcher& dispatcher;
    Logger& logger;
    std::function<void(const Status&)> expelled;  // must not destroy the Engine at once
  };

  Engine(GossipParts parts, Front front);
  ~Engine();

  // Fails as Gossip::Start().
  Status Start(const GossipOptions& options);

  void Join(std::vector<std::string> seeds, std::function<void(StatusOr<size_t>)> done);
  void Rediscover();

  // Delivers what is queued, and then announces the leave. Call it once; the queues must be closed.
  // `done` must not destroy the Engine at once.
  void Leave(Membership::Done done);

  // Calls `change`, and brings the roster up to date.
  Status Change(const std::function<Status(Membership&)>& change);

  GossipStats stats() const;
  Extensions& extensions() { return *extensions_; }

 private:
  void OnMemberChange(MemberChange change, const Member& member) override;
  void OnExpelled(const Status& why) override { front_.expelled(why); }
  void OnIsolation(bool isolated) override { front_.roster.SetIsolated(isolated); }
  bool LacksPeers() const override;
  bool HasMemberAt(const std::string& address) const override;
  void JoinAddress(const std::string& address, std::function<void(Status)> done) override;

  void StartMessaging(const Membership::Parts& parts);
  void ContinueLeave();
  void FinishLeave();

  const GossipParts parts_;
  const Front front_;
  const std::unique_ptr<Random> random_;
  HybridClock stamps_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<Broadcaster> broadcaster_;
  std::shared_ptr<Reception> reception_;
  std::shared_ptr<Transmitter> transmitter_;
  std::unique_ptr<Extensions> extensions_;
  std::unique_ptr<Seeker> seeker_;  // null once the member is leaving
  size_t explicit_joins_ = 0;       // under way; only they end a Disconnect()
  Membership::Done left_;
  Time flush_ends_ = kNever;
  Status leave_result_;
  support::Alarm flush_;
  support::Alarm finish_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_NODE_ENGINE_H_
