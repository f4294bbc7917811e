// Code shared by the fuzz target of compressed frames and its test. A pure function.

#ifndef QUERN_REMOTING_FUZZ_COMPRESSION_FUZZ_H_
#define QUERN_REMOTING_FUZZ_COMPRESSION_FUZZ_H_

#include <string_view>

namespace quern::remoting {

// Compresses a frame with a built-in algorithm, damages it as `script` chooses, and restores it.
// Terminates the program if an undamaged frame differs afterwards, if a result has another size than
// the declared one, or if it depends on the pieces in which the frame arrives. Returns true if the
// frame was compressed and then accepted.
bool FuzzCompression(std::string_view script);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_FUZZ_COMPRESSION_FUZZ_H_
