// Code shared by the fuzz target of streams and its test. A pure function.

#ifndef QUERN_REMOTING_FUZZ_STREAM_FUZZ_H_
#define QUERN_REMOTING_FUZZ_STREAM_FUZZ_H_

#include <cstddef>
#include <string_view>

namespace quern::remoting {

// Runs one end of a link through a script, in which a byte below 128 is the length of a frame of the
// peer that follows, and any other byte is a call of the program. Returns the number of bytes that
// the program has read.
size_t FuzzStream(std::string_view script);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_FUZZ_STREAM_FUZZ_H_
