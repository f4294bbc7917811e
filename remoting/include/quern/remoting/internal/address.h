// The address of a node as text, and its parts:
//
//   10.0.0.5:7000   [fe80::1%eth0]:7000   web-1:7000   unix:/run/shop/web-1.sock
//   ws://web-1:7000/quern   wss://shop.example/nodes/web-1
//
//   StatusOr<Address> address = Address::Parse("[::]:7000");
//   if (address.ok() && address->IsWildcard()) ..
//
// A value type. It looks up no names and opens no sockets.

#ifndef QUERN_REMOTING_INTERNAL_ADDRESS_H_
#define QUERN_REMOTING_INTERNAL_ADDRESS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::remoting {

struct Address {
  enum class Kind : uint8_t { kIpv4, kIpv6, kName, kUnix };
  enum class Scheme : uint8_t { kNone, kWs, kWss };

  // Returns the scheme with which `text` begins, in any letter case.
  static Scheme SchemeOf(std::string_view text);

  // Returns the port of a URL that names none.
  static uint16_t DefaultPort(Scheme scheme) { return scheme == Scheme::kWss ? 443 : 80; }

  // Parses one of the forms above.
  //   INVALID_ARGUMENT  `text` has another form, or is too long. The message says what to write.
  static StatusOr<Address> Parse(std::string_view text);

  // Returns the usual form, which is the same for all ways to write an address.
  std::string ToString() const;

  // Returns the usual form without the scheme and the path. Not for kUnix.
  std::string HostAndPort() const;

  // Returns this address with the port of `other` instead of port 0, and with the scheme and path
  // of `other` if it has no scheme.
  Address CompletedBy(const Address& other) const;

  // Returns true for 127.x.x.x, ::1 and localhost.
  bool IsLoopback() const;

  // Returns true for 0.0.0.0 and ::, which stand for all addresses of a machine.
  bool IsWildcard() const;

  Kind kind = Kind::kIpv4;
  std::string host{};  // without brackets; for kUnix the path of the socket
  uint16_t port = 0;   // unused for kUnix
  Scheme scheme = Scheme::kNone;
  std::string path{};  // of a URL; it begins with a slash

  bool operator==(const Address&) const = default;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_ADDRESS_H_
