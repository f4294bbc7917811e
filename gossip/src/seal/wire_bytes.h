// Writes and reads unsigned integers in little-endian order. Pure functions.

#ifndef QUERN_GOSSIP_SRC_SEAL_WIRE_BYTES_H_
#define QUERN_GOSSIP_SRC_SEAL_WIRE_BYTES_H_

#include <cstddef>
#include <cstdint>

namespace quern::gossip {

template <typename Integer>
void StoreLittle(Integer value, char* out) {
  for (size_t i = 0; i < sizeof value; ++i) out[i] = static_cast<char>(value >> (8 * i));
}

template <typename Integer>
Integer LoadLittle(const char* in) {
  Integer value = 0;
  for (size_t i = 0; i < sizeof value; ++i) {
    value |= static_cast<Integer>(static_cast<uint8_t>(in[i])) << (8 * i);
  }
  return value;
}

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SEAL_WIRE_BYTES_H_
