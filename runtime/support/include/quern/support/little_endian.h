// Writes and reads unsigned integers in little-endian order. Pure functions.

#ifndef QUERN_SUPPORT_LITTLE_ENDIAN_H_
#define QUERN_SUPPORT_LITTLE_ENDIAN_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>

namespace quern::support {

template <std::unsigned_integral Integer>
void StoreLittle(Integer value, char* out) {
  for (size_t i = 0; i < sizeof value; ++i) out[i] = static_cast<char>(value >> (8 * i));
}

template <std::unsigned_integral Integer>
void AppendLittle(Integer value, std::string& out) {
  char bytes[sizeof value];
  StoreLittle(value, bytes);
  out.append(bytes, sizeof bytes);
}

template <std::unsigned_integral Integer>
Integer LoadLittle(const char* in) {
  uint64_t value = 0;
  for (size_t i = sizeof(Integer); i-- > 0;) value = (value << 8) | static_cast<uint8_t>(in[i]);
  return static_cast<Integer>(value);
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_LITTLE_ENDIAN_H_
