// Code shared by the fuzz target of the carrier and its test. A pure function.

#ifndef QUERN_GOSSIP_FUZZ_CARRIER_FUZZ_H_
#define QUERN_GOSSIP_FUZZ_CARRIER_FUZZ_H_

#include <cstddef>
#include <string_view>

namespace quern::gossip {

// Gives the input to the decoder that its first byte selects: that of datagrams, with or without a
// key, that of the frames of a link, or that of addresses. Terminates the program if a changed or
// repeated datagram is accepted, or if an address changes when it is written and read again. Returns
// the number of datagrams, messages or addresses that were accepted.
size_t FuzzCarrier(std::string_view input);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_FUZZ_CARRIER_FUZZ_H_
