// Derives the settings of a Network from its WireOptions. Pure functions.

#ifndef QUERN_REMOTING_SRC_NETWORK_OPTIONS_H_
#define QUERN_REMOTING_SRC_NETWORK_OPTIONS_H_

#include <memory>
#include <string>

#include "frame/frame_compression.h"
#include "quern/remoting/wire_options.h"

namespace quern::remoting {

// Returns WireOptions::compression in lower case, without spaces, and "none" for "off".
std::string CompressionOf(const WireOptions& options);

// Returns the built-in algorithms and those of the options, which replace one of the same name.
std::shared_ptr<Compressors> CompressorsOf(const WireOptions& options);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_OPTIONS_H_
