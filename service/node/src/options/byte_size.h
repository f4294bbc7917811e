// Reads and writes a number of bytes as people write it. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_BYTE_SIZE_H_
#define QUERN_NODE_SRC_OPTIONS_BYTE_SIZE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace quern::internal {

// Parses "65536", "64k", "16MiB", "16 mb" or "1.5Gi". Every unit is a power of 1024, as usual for
// memory. Returns nothing for other text, and for fractions of a byte without a unit, because
// "65.536" may be meant as thousands.
std::optional<size_t> ParseByteSize(std::string_view text);

// Uses the largest unit that is exact: "16MiB".
std::string FormatByteSize(size_t bytes);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_BYTE_SIZE_H_
