// The Switchboard holds the Distributors and Collectors of one member. It lists the receivers in the
// member's metadata, routes frames and member events, and runs each end when it is due.
//
// Executor only. Its port does all I/O.

#ifndef QUERN_CHANNEL_SRC_WIRE_SWITCHBOARD_H_
#define QUERN_CHANNEL_SRC_WIRE_SWITCHBOARD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/gossip/internal/extension.h"
#include "wire/collector.h"
#include "wire/distributor.h"
#include "wire/registry.h"

namespace quern::channel {

class Switchboard {
 public:
  // The side of the Wire that other threads read.
  class Front {
   public:
    virtual void OnMember(const gossip::Member& member) = 0;
    virtual void OnUnlisted(const Inlet& inlet) = 0;
    virtual void OnSnapshot(WireSnapshot snapshot) = 0;

   protected:
    ~Front() = default;
  };

  // Both must outlive the Switchboard, and the port must run no closure after it.
  Switchboard(gossip::ExtensionPort& port, Front& front);

  void AddOutlet(std::shared_ptr<Outlet> outlet);
  void AddInlet(std::shared_ptr<Inlet> inlet);
  // Runs the end with this id, which has news.
  void Wake(uint64_t id);

  // These are as in gossip::Extension.
  void OnPacket(const MemberId& from, std::string_view bytes);
  void OnMemberChange(const gossip::Member& member);
  void OnPeerReset(const MemberId& peer);
  bool Drain();

  // Gives all values back. With `farewell`, it notifies the other side of each flow.
  void Stop(const Status& why, bool farewell);

 private:
  struct End {
    std::unique_ptr<Distributor> distributor;  // one of these two
    std::unique_ptr<Collector> collector;
    uint64_t channel = 0;  // the hash of the name
    bool listed = false;
    bool marked = false;
    Time due = kNever;
  };

  void Send(const MemberId& to, const v1::Frame& frame);
  void AnswerUnknown(const MemberId& to, const v1::Frame& frame);
  void List(End& end);
  void Mark(uint64_t id, End& end);  // for a Run() behind the frames that have arrived
  void RunMarked();
  void Run(uint64_t id);
  void SetTimer(Time due);
  void OnTimer();

  gossip::ExtensionPort& port_;
  Front& front_;
  FlowContext context_;
  Registry registry_;
  std::map<uint64_t, End> ends_;
  std::vector<uint64_t> marked_;
  v1::Frame incoming_;  // both are kept for their allocations
  std::string outgoing_;
  Executor::TimerId timer_ = 0;
  Time timer_at_ = kNever;
  Time snapshot_at_ = kNever;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_SWITCHBOARD_H_
