// A Carrier moves packets between the members of one cluster. Everything above it sends and receives
// through this interface, so that the same code runs on sockets (NetworkCarrier) and in simulations.
//
// Executor only. No callback runs inside a method of the carrier, and none runs after Stop().

#ifndef QUERN_GOSSIP_SRC_CARRIER_CARRIER_H_
#define QUERN_GOSSIP_SRC_CARRIER_CARRIER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// An address, and the id of the member that is expected there. An id of zeros accepts any member.
using Peer = remoting::PeerAddress;

// Selects the receiver of a packet. The numbers are part of the wire format.
enum class Channel : uint8_t {
  kSwim = 1,
  kBroadcast = 2,
  kMessaging = 3,
  kMap = 4,
  // 5 and 6 are those of ExtensionId.
};

// A received packet. It is valid during the callback.
struct Packet {
  const Peer& from;  // the id is authenticated; an answer can be sent to it as it is
  std::string_view bytes;
};

// Answers a call. Executor only; the first answer counts, and may be given at any later time. If all
// copies are destroyed without one, the caller gets ABORTED.
using Respond = std::function<void(StatusOr<std::string>)>;

// Receives the packets of one channel.
class Receiver {
 public:
  virtual ~Receiver() = default;

  virtual void OnPacket(const Packet& packet) = 0;
  virtual void OnCall(const Packet& packet, Respond respond) = 0;

  // Called on all channels when a peer's host has reset a connection, or has refused a connection
  // or a datagram. This is a hint that the process has ended; Carrier::Probe() gives the proof.
  virtual void OnPeerReset(const Peer& /*peer*/) {}
};

class Carrier {
 public:
  using OnReply = std::function<void(StatusOr<std::string>)>;

  virtual ~Carrier() = default;

  // Returns the id of this member and the address that it advertises.
  virtual const Peer& self() const = 0;

  // Returns the largest packet that fits into one datagram.
  virtual size_t datagram_bytes_max() const = 0;

  // Returns the largest packet, request or reply.
  virtual size_t packet_bytes_max() const = 0;

  // Sets the receiver of a channel, or removes it with null.
  virtual void SetReceiver(Channel channel, Receiver* receiver) = 0;

  // Sends a packet that may be lost or overtaken. It is a datagram if it fits into one and both
  // sides use datagrams; otherwise it travels on a connection.
  virtual void Send(const Peer& to, Channel channel, std::string_view bytes) = 0;

  // Sends a packet on a connection. Packets and calls to one id arrive in order, and are lost only
  // if the connection fails.
  //   INVALID_ARGUMENT    The packet is larger than packet_bytes_max().
  //   RESOURCE_EXHAUSTED  Too much is queued for this peer, or too many connections are busy.
  //   UNAVAILABLE         The carrier has stopped.
  virtual Status SendReliable(const Peer& to, Channel channel, std::string_view bytes) = 0;

  // Sends a request on a connection. `done` runs once, with the peer's answer, with a code of
  // SendReliable(), or with one of these:
  //   UNAVAILABLE          The request was guaranteed not sent. The message says why.
  //   DEADLINE_EXCEEDED    The outcome is unknown: no reply came in time, or the connection was lost.
  //   ALREADY_EXISTS       `to` has no id, and its address is this member's own.
  //   FAILED_PRECONDITION  Another process with the id of this member answers there.
  virtual void Call(const Peer& to, Channel channel, std::string_view bytes, Duration timeout,
                    OnReply done) = 0;

  // Dials the peer once and reports which process answers. kRefused and kOtherProcess prove that the
  // member no longer runs at this address.
  virtual void Probe(const Peer& peer, Duration timeout,
                     std::function<void(remoting::ProbeResult)> done) = 0;

  // Closes the sockets after what was written to them. Outstanding callbacks are destroyed without
  // a call. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_CARRIER_H_
