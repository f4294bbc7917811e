// The executor's side of sending: it moves messages from the send queues to the carrier and the
// broadcaster, and ends the requests to a member as soon as that is lost.
//
// Executor only. It is shared so that its callbacks can refer to it weakly.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_TRANSMITTER_H_
#define QUERN_GOSSIP_SRC_MESSAGING_TRANSMITTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "broadcast/broadcaster.h"
#include "carrier/carrier.h"
#include "messaging/sender.h"
#include "quern/support/alarm.h"

namespace quern::gossip {

class Transmitter : public std::enable_shared_from_this<Transmitter> {
 public:
  // The references must outlive the Transmitter.
  struct Parts {
    std::shared_ptr<Bridge> bridge;
    Executor& executor;
    Sender& sender;
    Carrier& carrier;
    Broadcaster& broadcaster;
    Receiver& self;  // gets what this member sends to itself
  };

  explicit Transmitter(Parts parts);
  // Fails all requests with Bridge::stopped(). The queues must be closed.
  ~Transmitter();

  void Open();  // opens the queues
  void OnMemberLost(const Member& member);

  // Notes that something was sent to a member, and may not have arrived yet.
  void NoteUnconfirmed(const MemberId& id);

  // Returns true if all that was queued has arrived. Otherwise it asks the recipients to confirm it;
  // call it again later.
  bool Flush();

  uint64_t sent() const { return sent_; }

 private:
  using CallKey = std::pair<MemberId, uint64_t>;

  void Drain(const MemberId& to);
  void DrainAll();
  Status Transmit(const MemberId& to, Outgoing& message);
  void StartCall(const Member& to, Outgoing message);
  void FinishCall(const CallKey& key, StatusOr<Payload> reply);

  const Parts parts_;
  std::map<CallKey, OnAnswer> calls_;
  uint64_t last_call_ = 0;
  std::map<MemberId, Time> unconfirmed_;  // the time of the last message, per live member
  size_t confirming_ = 0;
  uint64_t sent_ = 0;
  support::Alarm retry_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_TRANSMITTER_H_
