// The receiver of what arrives by datagram or on a link. Executor only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_PACKET_SINK_H_
#define QUERN_GOSSIP_SRC_CARRIER_PACKET_SINK_H_

#include <cstdint>

#include "carrier/carrier.h"

namespace quern::gossip {

class PacketSink {
 public:
  // `respond` is empty unless the packet is a call. `channel` may be any number.
  virtual void Deliver(uint8_t channel, const Packet& packet, Respond respond) = 0;
  virtual void OnPeerReset(const Peer& peer) = 0;

 protected:
  ~PacketSink() = default;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_PACKET_SINK_H_
