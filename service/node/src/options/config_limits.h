// Limits of the configuration of a node.

#ifndef QUERN_NODE_SRC_OPTIONS_CONFIG_LIMITS_H_
#define QUERN_NODE_SRC_OPTIONS_CONFIG_LIMITS_H_

#include <cstddef>

namespace quern::internal {

// The size of a configuration file.
inline constexpr size_t kConfigFileBytesMax = 64 << 10;
// An error message shows at most this many characters of a line or a value.
inline constexpr size_t kShownCharactersMax = 120;

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_CONFIG_LIMITS_H_
