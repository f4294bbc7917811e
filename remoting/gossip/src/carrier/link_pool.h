// The connections of a carrier. One is dialled when a packet needs it, and closed when it is idle, so
// their number depends on the traffic and not on the size of the cluster.
//
// Reliable packets and calls use only links that this member has dialled, and only the dialler closes
// a link. So no such packet is under way on a link that is being closed.
//
// Executor only. No callback runs inside a method, or after Stop().

#ifndef QUERN_GOSSIP_SRC_CARRIER_LINK_POOL_H_
#define QUERN_GOSSIP_SRC_CARRIER_LINK_POOL_H_

#include <map>
#include <memory>
#include <string>

#include "carrier/dialler.h"
#include "carrier/packet_sink.h"
#include "carrier/peer_link.h"
#include "carrier/problem_log.h"
#include "quern/support/alarm.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {

class LinkPool final : private PeerLink::Owner {
 public:
  struct Parts {
    const remoting::NodeIdentity& self;
    Executor& executor;
    const Clock& clock;
    Dialler& dialler;
    PacketSink& sink;
    ProblemLog& problems;
    Duration idle_timeout;
    size_t packet_bytes_max;
  };

  explicit LinkPool(const Parts& parts);
  ~LinkPool() { Stop(); }

  void Accept(std::unique_ptr<remoting::Link> link);

  // These have the contracts of the same functions of Carrier.
  void Send(const Peer& to, Channel channel, std::string_view bytes);
  Status SendReliable(const Peer& to, Channel channel, std::string_view bytes);
  void Call(const Peer& to, Channel channel, std::string_view bytes, Duration timeout,
            Carrier::OnReply done);
  void Stop();

 private:
  void Deliver(uint8_t channel, const Packet& packet, Respond respond) override;
  void OnLinkEnd(PeerLink& link, const Status& why) override;
  void OnMalformed(const PeerLink& link) override;
  bool HasStopped() const override { return lifetime_.ended(); }

  std::shared_ptr<PeerLink> NewLink(const Peer& peer);
  StatusOr<PeerLink*> LinkFor(const Peer& to, size_t bytes);
  void FileUnderId(const std::shared_ptr<PeerLink>& link, const Peer& member);
  bool HasRoomFor(size_t bytes) const;
  bool CloseLongestIdle();
  void CloseIdle();

  const Parts parts_;
  // By the id of the peer, or by its address if it has none.
  std::map<Peer, std::shared_ptr<PeerLink>> dialled_;
  std::multimap<remoting::ProcessId, std::shared_ptr<PeerLink>>
      accepted_;  // the Network bounds them
  support::Alarm idle_alarm_;
  support::Lifetime lifetime_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_LINK_POOL_H_
