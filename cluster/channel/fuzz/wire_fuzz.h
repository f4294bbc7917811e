// Code shared by the fuzz target of the channels' frames and its test. A pure function.

#ifndef QUERN_CHANNEL_FUZZ_WIRE_FUZZ_H_
#define QUERN_CHANNEL_FUZZ_WIRE_FUZZ_H_

#include <cstddef>
#include <string_view>

namespace quern::channel {

// Runs one member with a sender and a receiver in virtual time, and reads the input as steps of its
// program and of a peer that sends any frames. Terminates the program if a value gets no outcome or
// two, or if its slot is not freed exactly once. Returns the number of accepted values on both sides.
size_t FuzzWire(std::string_view input);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_FUZZ_WIRE_FUZZ_H_
