// The callers' side of sending: it checks the quorum, chooses the recipients, encodes a message once,
// and collects the replies. Its methods are those of Gossip.
//
// Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_SENDER_H_
#define QUERN_GOSSIP_SRC_MESSAGING_SENDER_H_

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "messaging/holds.h"
#include "messaging/roster.h"
#include "messaging/send_queues.h"
#include "quern/gossip/message.h"

namespace quern::gossip {

class Sender {
 public:
  Sender(std::shared_ptr<Bridge> bridge, std::shared_ptr<Roster> roster)
      : bridge_(std::move(bridge)), roster_(std::move(roster)) {}

  Status Send(const MemberId& to, const Payload& message, const CallOptions& options);
  StatusOr<std::vector<PeerOutcome<void>>> SendToMany(const Recipients& to, const Payload& message,
                                                      const CallOptions& options);
  Status Broadcast(const Payload& message, const CallOptions& options = {});
  StatusOr<std::vector<PeerOutcome<Payload>>> Gather(const Recipients& to, const Payload& request,
                                                     const CallOptions& options);

  // Queues a request, and never waits. If the result is OK, `done` is called on the executor.
  Status StartRequest(const MemberId& to, const Payload& request, Time deadline, OnAnswer done);

  // Returns a member to which something can be sent. Fails as Gossip::Send().
  StatusOr<SharedMember> FindLive(const MemberId& id) const;

  SendQueues& queues() { return queues_; }
  Holds& holds() { return holds_; }

 private:
  using Letter = std::shared_ptr<const std::string>;

  // Waits for the quorum if the options require one, and encodes the message.
  StatusOr<Letter> Prepare(const Payload& message, const CallOptions& options,
                           const std::vector<MemberId>& except = {});
  std::vector<Member> Resolve(const Recipients& to, const CallOptions& options) const;
  Status Queue(const MemberId& to, Outgoing message);
  Status QueueUnlessHeld(const MemberId& to, const Payload& message, Letter letter, bool reliable);

  const std::shared_ptr<Bridge> bridge_;
  const std::shared_ptr<Roster> roster_;
  SendQueues queues_;
  Holds holds_{bridge_->clock()};
  // It begins at the time, so that a member that restarts with its id repeats no number.
  std::atomic<uint64_t> last_number_ = bridge_->clock().WallNow().time_since_epoch().count();
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_SENDER_H_
