// The executor's side of receiving: it decodes packets, calls and broadcasts, holds those that have
// come too early, and sends the answers to requests.
//
// Executor only. It is shared so that answers from other threads can refer to it weakly.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_RECEPTION_H_
#define QUERN_GOSSIP_SRC_MESSAGING_RECEPTION_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "carrier/carrier.h"
#include "messaging/back_pressure.h"
#include "messaging/byte_budget.h"
#include "messaging/dispatcher.h"
#include "messaging/reply_slot.h"
#include "messaging/roster.h"
#include "quern/support/alarm.h"

namespace quern::gossip {

class Reception final : public Receiver, public std::enable_shared_from_this<Reception> {
 public:
  // The references must outlive the Reception.
  struct Parts {
    std::shared_ptr<Bridge> bridge;
    Executor& executor;
    const Roster& roster;
    Dispatcher& dispatcher;
    Carrier& carrier;
    Holds& holds;                                   // on what this member sends
    std::function<void(const MemberId&)> answered;  // called with the recipient of each answer
  };

  explicit Reception(Parts parts);

  void OnPacket(const Packet& packet) override;
  void OnCall(const Packet& packet, Respond respond) override;
  void OnBroadcast(const Member& origin, std::string_view bytes);

  size_t unanswered() const { return requests_.size(); }
  uint64_t received() const { return received_; }

 private:
  struct Arrival {
    SharedMember from;  // null while the sender is unknown
    Payload payload;
    std::shared_ptr<ReplySlot> slot;
    Time patience_ends;
    bool must_be_kept = false;  // it is reliable, and no reply could refuse it
  };

  void Accept(const Peer& peer, SharedMember from, std::string_view bytes, Respond respond);
  std::shared_ptr<ReplySlot> OpenRequest(const MemberId& from, Respond respond);
  void Answer(uint64_t request, const MemberId& to, const StatusOr<Payload>& answer);
  bool IsDuplicate(const MemberId& from, uint64_t number);
  void KeepEarly(const Peer& peer, Arrival arrival);
  bool IsEarly(const Arrival& arrival) const;
  bool Deliver(const MemberId& id, Arrival arrival);  // as Dispatcher::Dispatch()
  void RetryEarly();

  const Parts parts_;
  const Time start_ends_;  // until then, a missing handler may still be set
  absl::flat_hash_map<uint64_t, Respond> requests_;
  uint64_t last_request_ = 0;
  std::map<MemberId, std::deque<Arrival>> early_;  // later messages of a sender wait behind these
  ByteBudget early_budget_;
  absl::flat_hash_set<std::pair<MemberId, uint64_t>> recent_;
  std::deque<std::pair<MemberId, uint64_t>> recent_order_;
  uint64_t received_ = 0;
  BackPressure pressure_;
  support::Alarm retry_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_RECEPTION_H_
