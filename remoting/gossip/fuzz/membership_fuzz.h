// Code shared by the fuzz target and the test of its corpus. A pure function.

#ifndef QUERN_GOSSIP_FUZZ_MEMBERSHIP_FUZZ_H_
#define QUERN_GOSSIP_FUZZ_MEMBERSHIP_FUZZ_H_

#include <cstddef>
#include <string_view>

namespace quern::gossip {

// Runs a simulated member beside a peer that does what `input` says, and terminates the program if
// the member breaks a promise. Each step is an operation (1 byte), a length (1 byte), and that many
// bytes. Returns the number of events and broadcasts that the member has delivered.
size_t FuzzMembership(std::string_view input);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_FUZZ_MEMBERSHIP_FUZZ_H_
