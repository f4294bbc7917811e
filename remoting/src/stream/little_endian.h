// The lengths in the headers of typed messages and wrapped sockets. Pure functions.

#ifndef QUERN_REMOTING_SRC_STREAM_LITTLE_ENDIAN_H_
#define QUERN_REMOTING_SRC_STREAM_LITTLE_ENDIAN_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <boost/endian/conversion.hpp>

namespace quern::remoting {

inline void AppendLength(size_t length, std::string* out) {
  const uint32_t little = boost::endian::native_to_little(static_cast<uint32_t>(length));
  out->append(reinterpret_cast<const char*>(&little), sizeof little);
}

// Reads the four bytes at `offset`, which must exist.
inline size_t LengthAt(std::string_view bytes, size_t offset) {
  return boost::endian::load_little_u32(reinterpret_cast<const unsigned char*>(&bytes[offset]));
}

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_LITTLE_ENDIAN_H_
