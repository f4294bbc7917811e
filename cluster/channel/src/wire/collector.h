// A Collector serves one receiver. It keeps a flow from each sender, and shares the room of the inlet
// among them. After the inlet has closed it stays until its senders have learned what it accepted.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_COLLECTOR_H_
#define QUERN_CHANNEL_SRC_WIRE_COLLECTOR_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "wire/receiving_flow.h"

namespace quern::channel {

using SenderKey = std::pair<MemberId, uint64_t>;

// The values that a receiver has had. They outlive a Collector, because a node that joins its cluster
// again has a new Gossip and the same receivers, and their senders repeat what was not confirmed.
struct CollectorMemory final : InletMemory {
  struct Sender {
    SeenValues seen;
    Time heard_at;
  };

  Tickets tickets;
  std::map<SenderKey, Sender> senders;
};

class Collector {
 public:
  // Continues with the memory that an earlier Collector has left in the inlet, and leaves its own.
  Collector(FlowContext& context, std::shared_ptr<Inlet> inlet);
  ~Collector();
  Collector(const Collector&) = delete;
  Collector& operator=(const Collector&) = delete;

  // ---- Events. Each must be followed by Run().

  // Handles a frame of a sender. Returns false if it belongs to no flow, or has closed one.
  bool OnFrame(const gossip::Member& from, const v1::Frame& frame, Time now);
  void OnMemberLost(const MemberId& member);
  // Ends all flows, as a close of the inlet does.
  void End(const std::optional<CloseReason>& reason);

  // Does all that is due, and returns the time of the next call.
  Time Run(Time now);

  const Inlet& inlet() const { return *inlet_; }
  bool ended() const { return ended_; }
  bool finished() const { return ended_ && senders_.empty(); }
  // Returns true if no sender that is present waits for an answer.
  bool drained() const { return ended_ && pool_.size() == 0; }
  void Describe(std::vector<RemoteEnd>& ends) const;

 private:
  // A sender, which is remembered for a while after it has vanished.
  struct Source {
    NodeName node;
    SeenValues seen;
    std::optional<ReceivingFlow> flow;
    Time heard_at;
    bool present = false;  // it is in the pool
  };

  bool OnOpen(const gossip::Member& from, const v1::Frame& frame, Time now);
  void OnClose(const gossip::Member& from, const v1::Frame& frame);
  void SetPresent(const MemberId& member, Source& source, bool present,
                  std::optional<CloseReason> reason = {});
  void TakeHandled();
  void Forget(const std::vector<uint64_t>& tickets);
  void ShareRoom(Time now);
  void Sweep(Time now);

  FlowContext& context_;
  const std::shared_ptr<Inlet> inlet_;
  std::map<SenderKey, Source> senders_;
  std::map<SenderKey, CollectorMemory::Sender> recalled_;  // have not opened a flow to this one
  size_t remote_senders_ = 0;                              // that are present
  CreditPool pool_;
  Tickets tickets_;
  std::vector<Handled> handled_;
  bool ended_ = false;
  std::optional<CloseReason> reason_;
  bool contended_ = false;
  Time answer_at_ = kNever;
  Time sweep_at_ = kNever;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_COLLECTOR_H_
