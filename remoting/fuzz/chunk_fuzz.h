// Code shared by the fuzz target of chunks and credits and its test. A pure function.

#ifndef QUERN_REMOTING_FUZZ_CHUNK_FUZZ_H_
#define QUERN_REMOTING_FUZZ_CHUNK_FUZZ_H_

#include <cstddef>
#include <string_view>

namespace quern::remoting {

// Runs a whole Network beside a peer that sends the chunks, credits and messages that `script`
// chooses, in any order and with any numbers. Terminates the program if a body is not the one that
// was sent, an ask does not end exactly once, or bytes stay counted after the peer is gone. Returns
// the number of bodies that were joined from chunks.
size_t FuzzChunks(std::string_view script);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_FUZZ_CHUNK_FUZZ_H_
