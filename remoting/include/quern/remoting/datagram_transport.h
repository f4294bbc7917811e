// An interface for datagrams. In production they are UDP (AsioIo::datagrams()). They may be lost,
// duplicated or reordered, and this layer neither encrypts nor authenticates them.
//
// A DatagramTransport belongs to one Executor: its methods and those of its sockets are called there,
// and all callbacks run there, never inside a method.

#ifndef QUERN_REMOTING_DATAGRAM_TRANSPORT_H_
#define QUERN_REMOTING_DATAGRAM_TRANSPORT_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::remoting {

// Receives the events of a socket. Addresses have the form "IP:PORT" or "[IPV6]:PORT".
class DatagramEvents {
 public:
  virtual ~DatagramEvents() = default;

  // `bytes` are valid during the call.
  virtual void OnDatagram(const std::string& from, std::string_view bytes) = 0;

  // Called when a host reports that no socket is bound at `to` (ICMP port unreachable). Such reports
  // may be missing or forged.
  virtual void OnRefused(const std::string& /*to*/) {}
};

// A bound socket. Its destructor closes it without further callbacks, and may run inside one.
class DatagramSocket {
 public:
  virtual ~DatagramSocket() = default;

  virtual std::string bound_address() const = 0;

  // Passes one datagram to the kernel. Never blocks, queues nothing, and looks up no names.
  //   INVALID_ARGUMENT     `to` is no IP address with a port, or this socket cannot reach its family.
  //   FAILED_PRECONDITION  `to` is not on this machine, and that is not allowed.
  //   RESOURCE_EXHAUSTED   The kernel's buffer is full.
  //   OUT_OF_RANGE         The datagram is too large.
  //   UNAVAILABLE          There is no route, or a firewall refuses.
  virtual Status Send(const std::string& to, std::string_view bytes) = 0;
};

class DatagramTransport {
 public:
  struct Options {
    std::string address = "127.0.0.1:0";  // port 0 picks a free one; [::] includes IPv4
    bool shared = false;     // other shared sockets may have the port; all get its broadcasts
    bool broadcast = false;  // allows sending to broadcast addresses
  };

  virtual ~DatagramTransport() = default;

  // Binds a socket. `events` must outlive it.
  //   INVALID_ARGUMENT     The address is no IP address with a port.
  //   FAILED_PRECONDITION  It is not a loopback address, and that is not allowed.
  //   UNAVAILABLE          The port is taken, or this machine has no such address.
  //   RESOURCE_EXHAUSTED   No file descriptor is available.
  virtual StatusOr<std::unique_ptr<DatagramSocket>> Bind(const Options& options,
                                                         DatagramEvents* events) = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_DATAGRAM_TRANSPORT_H_
