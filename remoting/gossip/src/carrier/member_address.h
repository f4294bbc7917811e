// The address of a seed or of a member, in one of the forms of DiscoveryOptions::seeds. A member that
// takes no datagrams advertises "tcp://HOST:PORT".
//
// A value type. It looks up no names.

#ifndef QUERN_GOSSIP_SRC_CARRIER_MEMBER_ADDRESS_H_
#define QUERN_GOSSIP_SRC_CARRIER_MEMBER_ADDRESS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/remoting/internal/address.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct MemberAddress {
  // Parses an address. Blanks around it and the case of its letters do not matter.
  //   INVALID_ARGUMENT  `text` has another form. The message says what to write.
  static StatusOr<MemberAddress> Parse(std::string_view text, uint16_t default_port);

  // Returns the usual form.
  std::string ToString() const;

  // Returns true for a WebSocket or a Unix socket.
  bool IsStreamByNature() const {
    return place.scheme != remoting::Address::Scheme::kNone ||
           place.kind == remoting::Address::Kind::kUnix;
  }

  bool TakesDatagrams() const { return !tcp_only && !IsStreamByNature(); }

  // Returns true if the address has to be looked up before it is used. The host of a WebSocket stays
  // as it is, because HTTP and TLS need its name.
  bool NeedsLookup() const {
    return is_service || (place.kind == remoting::Address::Kind::kName && !IsStreamByNature());
  }

  remoting::Address place;
  bool is_service = false;  // the host is the name of SRV records
  bool tcp_only = false;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_MEMBER_ADDRESS_H_
