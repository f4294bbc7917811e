// A compression algorithm for the frames between two nodes. Quern has zstd, brotli, gzip and snappy;
// WireOptions::compressors adds others.
//
// Thread-safe: several connections and threads use one object at the same time.

#ifndef QUERN_REMOTING_COMPRESSOR_H_
#define QUERN_REMOTING_COMPRESSOR_H_

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::remoting {

class Compressor {
 public:
  virtual ~Compressor() = default;

  // Returns the name by which options and peers know the algorithm: 1 to 32 lower-case letters,
  // digits, '-', '_' and '.'.
  virtual std::string_view name() const = 0;

  // Compresses `text` into `out`, and returns the number of bytes written. Returns 0 if the result
  // does not fit; the text is then sent as it is.
  virtual size_t Compress(std::string_view text, std::span<char> out) const = 0;

  // Fills `out`, which has the size that the peer has declared. `packed` is not trusted.
  //   DATA_LOSS  `packed` is malformed, or its text has another size.
  virtual Status Decompress(std::string_view packed, std::span<char> out) const = 0;
};

// Returns new objects for the algorithms that this program was built with, the preferred one first.
// They allocate their working memory at the first use.
std::vector<std::shared_ptr<const Compressor>> BuiltInCompressors();

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_COMPRESSOR_H_
