// Reads hexadecimal text. Abseil has no function for it that both its old and its current releases
// offer without a warning.

#ifndef QUERN_RUNTIME_INTERNAL_HEX_H_
#define QUERN_RUNTIME_INTERNAL_HEX_H_

#include <charconv>
#include <cstddef>
#include <string>
#include <string_view>

namespace quern::internal {

// Returns one byte for each pair of digits. The caller has checked that they are hexadecimal.
inline std::string BytesOfHex(std::string_view digits) {
  std::string bytes;
  for (size_t i = 0; i + 1 < digits.size(); i += 2) {
    unsigned char byte = 0;
    std::from_chars(digits.data() + i, digits.data() + i + 2, byte, 16);
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HEX_H_
