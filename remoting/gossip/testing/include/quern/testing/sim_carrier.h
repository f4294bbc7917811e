// A gossip::Carrier in virtual time, on a host of a SimFabric.
//
// To kill a process, stop or destroy its carrier: open connections are reset, and its host refuses
// connections and datagrams. To kill a host, set SimHost::down before that. To stall a process,
// freeze its executor.
//
// Single-threaded, like VirtualTime. The fabric and the executor must outlive it.

#ifndef QUERN_TESTING_SIM_CARRIER_H_
#define QUERN_TESTING_SIM_CARRIER_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "carrier/carrier.h"
#include "quern/runtime/executor.h"
#include "quern/testing/sim_fabric.h"

namespace quern::testing {

class SimCarrier final : public gossip::Carrier {
 public:
  // Listens on self.address, where no other carrier may be, and brings that host up. Other members
  // are given `advertised` instead, unless it is empty.
  SimCarrier(SimFabric& fabric, const gossip::Peer& self, Executor& executor,
             const std::string& advertised = {});
  ~SimCarrier() override { Stop(); }
  SimCarrier(const SimCarrier&) = delete;
  SimCarrier& operator=(const SimCarrier&) = delete;

  const gossip::Peer& self() const override { return *self_; }
  size_t datagram_bytes_max() const override { return 1320; }
  size_t packet_bytes_max() const override { return 4u << 20; }
  void SetReceiver(gossip::Channel channel, gossip::Receiver* receiver) override;
  void Send(const gossip::Peer& to, gossip::Channel channel, std::string_view bytes) override;
  Status SendReliable(const gossip::Peer& to, gossip::Channel channel,
                      std::string_view bytes) override;
  void Call(const gossip::Peer& to, gossip::Channel channel, std::string_view bytes,
            Duration timeout, OnReply done) override;
  void Probe(const gossip::Peer& peer, Duration timeout,
             std::function<void(remoting::ProbeResult)> done) override;
  void Stop() override;

 private:
  struct PendingCall {
    SimHost* host;
    Executor::TimerId timer;
    OnReply done;
  };
  // The result of an attempt to send on a connection.
  struct Passage {
    SimCarrier* to = nullptr;  // null: the packet does not arrive
    Duration delay{};          // until it arrives, or until the failure is known
    bool refused = false;
    bool was_open = false;
  };
  class Responder;

  // Runs `closure` on the executor, unless this carrier has stopped by then.
  template <typename Closure>
  Executor::TimerId After(Duration delay, Closure closure);
  Status CheckPacket(std::string_view bytes) const;
  Passage Transmit(const gossip::Peer& to, size_t bytes);
  void Deliver(SimCarrier& to, Duration delay, gossip::Channel channel, std::string_view bytes);
  void ReportReset(const gossip::Peer& peer);
  void LoseConnection(SimHost* host, const gossip::Peer& peer);
  void Finish(uint64_t call, StatusOr<std::string> reply);

  SimFabric& fabric_;
  Executor& executor_;
  SimHost& host_;
  const std::shared_ptr<const gossip::Peer> self_;  // packets in flight outlive their sender
  std::shared_ptr<bool> running_ = std::make_shared<bool>(true);  // and so do its closures
  std::array<gossip::Receiver*, 256> receivers_{};
  // Connections by the other end's address, with the arrival of the last packet sent on them.
  std::map<std::string, Time> connections_;
  std::map<uint64_t, PendingCall> calls_;
  uint64_t last_call_ = 0;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_CARRIER_H_
