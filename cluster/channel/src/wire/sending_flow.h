// The sender's side of one flow. It sends values as far as the credit allows, and keeps them until the
// receiver's State says what became of them. It repeats a value only if the receiver has declared
// that it does not have it and never will (go-back-N), so a flow makes no duplicates.
//
// Deadlines are stated on the receiver's clock, so that the time in socket buffers counts. The
// stamps of States give a lower bound of that clock's lead. If the bound is too low, the receiver
// refuses a value early, and the sender repeats it.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_SENDING_FLOW_H_
#define QUERN_CHANNEL_SRC_WIRE_SENDING_FLOW_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "wire/frames.h"
#include "wire/outcomes.h"
#include "wire/registry.h"

namespace quern::channel {

class SendingFlow {
 public:
  enum class Phase : uint8_t {
    kOpening,
    kOpen,
    kClosing,  // the sender has closed, and waits for the answer
    kEnded,
  };

  // These must outlive the flow.
  struct Parts {
    FlowContext& context;
    const Outlet& outlet;
    Outcomes& outcomes;
  };

  SendingFlow(const Parts& parts, Listing receiver, uint64_t number, Time now);

  // ---- Choosing a receiver

  const Listing& receiver() const { return receiver_; }
  Phase phase() const { return phase_; }
  bool active() const { return phase_ <= Phase::kOpen; }
  // Returns the credit that no queued value needs. It is none while the receiver is in doubt.
  Credit spare() const;
  bool HasCreditFor(const Shipment& shipment) const;
  // Returns true if the receiver would get this value in the order of its sequence.
  bool KeepsOrder(const Shipment& shipment) const { return shipment.value.sequence >= highest_; }

  // Queues a value for this receiver.
  void Add(Shipment shipment);
  // Returns the first queued value if it has no credit, or null.
  const Shipment* FirstBlocked() const;
  Shipment TakeFirst();
  // Removes the queued values that have never left, and appends them to `out`.
  void TakeUnsent(Shipments& out);
  // Ends the queued values whose Send() was cancelled.
  void DropWithdrawn();

  // ---- Events

  void OnState(const v1::Frame& frame, Time now);
  // Notes that frames may have been lost. No values are sent until the receiver has answered.
  void Doubt(Time now);
  void SetListing(const Listing* listing, Time now);  // null: it is no longer listed
  void Close(const std::optional<CloseReason>& reason, Time now);
  // Ends the flow without an answer. The values that have left are uncertain.
  void Abandon(Time now);

  // Sends what is due. `shared` are the values that wait for any receiver.
  void Transmit(const Demand& shared, Time now);
  // Finishes the values whose deadline has passed, and returns the earliest one of the others.
  Time Expire(Time now);
  // Returns the time of the next Transmit().
  Time due() const { return phase_ == Phase::kEnded ? kNever : probe_at_; }

  // ---- After the end

  // Removes all values without an outcome, and appends them to `out`.
  void TakeAll(Shipments& out);
  const std::optional<CloseReason>& reason() const { return reason_; }  // of an explicit close
  Time ended_at() const { return heard_at_; }

  bool listed() const { return listed_; }
  size_t in_flight() const { return sent_.size(); }
  bool has_unaccepted() const { return !queue_.empty() || accepted_ < done_ + sent_.size(); }

 private:
  v1::Frame Head() const;
  Demand DemandWith(const Demand& shared) const;
  bool Fits(size_t bytes) const;
  uint64_t complete() const { return done_ + sent_.size() - (offset_ > 0 ? 1 : 0); }
  bool IsPlausible(const v1::State& state) const;

  void SendData(const Demand& shared, Time now);
  v1::Data& BeginData(Time now);
  void Describe(const Shipment& shipment, v1::Data& data, Time now) const;
  void AppendChunk(v1::Data& data, Time now);
  void AppendValues(v1::Data& data, Time now);
  Shipment& Depart();
  void FinishData(const Demand& shared);
  void Probe(const Demand& shared, Time now);

  void Settle(const v1::State& state);
  void Rewind(const v1::State& state);
  void ReadClock(int64_t stamp_us, Time now);

  const Parts parts_;
  Listing receiver_;
  const uint64_t number_;
  Phase phase_ = Phase::kOpening;
  std::optional<CloseReason> reason_;
  bool listed_ = true;
  bool doubted_ = false;

  Shipments queue_;  // in the order of their sequences
  size_t queue_bytes_ = 0;
  uint64_t highest_;   // sequence that the receiver may have, also from an earlier flow
  Shipments sent_;     // the values after `done_`; the last one may be incomplete
  size_t offset_ = 0;  // the bytes of the last one that were sent, if it is incomplete
  size_t unaccepted_bytes_ = 0;
  Demand announced_;

  // From the receiver's State.
  uint64_t token_ = 0;
  uint64_t version_ = 0;
  uint32_t round_ = 0;
  uint64_t accepted_ = 0;
  uint64_t done_ = 0;
  size_t arrived_offset_ = 0;
  Credit credit_;
  int64_t clock_lead_us_ = 0;  // of the receiver's clock, at least

  Time heard_at_;
  Time probe_at_;
  Time give_up_at_ = kNever;
  int64_t probes_ = 0;  // since the last progress
};

// Finishes a value that has waited for credit until its deadline.
void ExpireQueued(Outcomes& outcomes, Shipment& shipment, bool has_receivers);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_SENDING_FLOW_H_
