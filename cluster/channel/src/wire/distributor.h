// A Distributor serves one sender. It takes the values from the outlet, chooses a receiver for each,
// and keeps a flow to each receiver of the channel. Values for which no receiver has credit wait in
// one queue, in order, so a receiver that stalls holds up no other one.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_DISTRIBUTOR_H_
#define QUERN_CHANNEL_SRC_WIRE_DISTRIBUTOR_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "wire/sending_flow.h"

namespace quern::channel {

class Distributor {
 public:
  Distributor(FlowContext& context, std::shared_ptr<Outlet> outlet, Time now);

  // ---- Events. Each must be followed by Run().

  // Replaces the receivers of the channel, including those of this process.
  void SetListings(std::span<const Listing> listings, Time now);
  void OnMemberLost(const MemberId& member, Time now);
  void OnPeerReset(const MemberId& member, Time now);
  void OnState(const MemberId& from, const v1::Frame& frame, Time now);

  // Does all that is due, and returns the time of the next call.
  Time Run(Time now);

  // Finishes or gives back all values. With `farewell`, it sends a Close on each flow first.
  void Stop(const Status& why, bool farewell, Time now);

  // Returns true if the outlet is closed and all receivers know it.
  bool finished() const { return closed_ && flows_.empty(); }
  // Returns true if no value and no close is on its way to a receiver.
  bool drained() const;
  void Describe(std::vector<RemoteEnd>& ends) const;

 private:
  using Flows = std::vector<std::unique_ptr<SendingFlow>>;

  bool IsRemote(const Listing& listing) const { return listing.member != context_.self; }
  SendingFlow* FindFlow(const MemberId& member, uint64_t receiver) const;
  size_t CountRemote() const;

  void Take();
  void CollectEnded(Time now);
  void Recover(SendingFlow& flow);
  void Requeue(Shipments shipments);
  void OpenFlows(Time now);
  void Expire(Time now);
  void ServeRequests(Time now);

  void Assign(Time now);
  SendingFlow* Choose(const Shipment& shipment, bool in_order);
  SendingFlow* ChooseByKey(const Shipment& shipment) const;
  bool AssignCopies();
  void MoveBlocked();
  size_t Window() const;
  bool IsFull() const;

  void UpdateReceivers();
  void Release();
  Time NextRun(Time now) const;

  FlowContext& context_;
  const std::shared_ptr<Outlet> outlet_;
  const SendOptions options_;
  Outcomes outcomes_;

  std::vector<Listing> listings_;         // with this type
  std::optional<CloseReason> conflict_;   // set if a listed receiver has another type
  std::optional<CloseReason> departure_;  // of the remote receiver that has ended last
  bool lacks_flows_ = false;
  Flows flows_;
  Flows resting_;  // have ended; a new flow to their receiver opens after a pause
  uint64_t last_flow_;
  size_t turn_;  // of round robin

  // As the outlet knows them.
  std::optional<size_t> receivers_;
  std::optional<CloseReason> reason_;
  bool full_ = false;

  Shipments waiting_;  // in the order of their sequences
  std::vector<Outgoing> taken_;
  size_t typical_bytes_;
  Time expires_at_ = kNever;
  Time starts_at_ = kNever;         // of the first values, unless all receivers answer earlier
  std::optional<Time> asks_until_;  // for credit, for a value that the program still holds
  bool started_ = false;
  bool closed_ = false;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_DISTRIBUTOR_H_
