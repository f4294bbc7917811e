// The built-in compressors. Each is defined only if the build has found its library. A new one is
// also named in the settings of service/node/src/options, and its library in cmake/dependencies.cmake,
// cmake/install.cmake, packages.txt and the Containerfile. It needs an option QUERN_BUILD_<NAME> in
// the top CMakeLists.txt and an entry in files.cmake. It goes last in BuiltInCompressors(), whose
// order decides what two nodes use if one lacks the algorithm of the other.
// Peers exchange the names of compressors as text, so wire.proto needs no change.

#ifndef QUERN_REMOTING_SRC_COMPRESSION_ALGORITHMS_H_
#define QUERN_REMOTING_SRC_COMPRESSION_ALGORITHMS_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "quern/remoting/compressor.h"

namespace quern::remoting {

std::unique_ptr<Compressor> NewZstdCompressor();    // one frame of RFC 8878
std::unique_ptr<Compressor> NewBrotliCompressor();  // one stream of RFC 7932
std::unique_ptr<Compressor> NewGzipCompressor();    // one member of RFC 1952
std::unique_ptr<Compressor> NewSnappyCompressor();  // one raw block, without the framing format

// Returns a sentence on how to get a build of Quern with this algorithm, or "" if it is not one of
// the above.
std::string HowToBuildWith(std::string_view algorithm);

// Returns the DATA_LOSS of Compressor::Decompress().
Status CannotDecompress(std::string_view algorithm, size_t declared_bytes, std::string_view why);

inline constexpr std::string_view kTextIsShorter = "the text is shorter";
inline constexpr std::string_view kTextDoesNotEnd = "the text is longer, or the input is cut off";
inline constexpr std::string_view kTrailingBytes = "more bytes follow the end of the input";

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_COMPRESSION_ALGORITHMS_H_
