#include "quern/remoting/compressor.h"

#include <string>

#include "compression/algorithms.h"

namespace quern::remoting {

std::vector<std::shared_ptr<const Compressor>> BuiltInCompressors() {
  std::vector<std::shared_ptr<const Compressor>> all;
#ifdef QUERN_WITH_ZSTD
  all.push_back(NewZstdCompressor());
#endif
#ifdef QUERN_WITH_BROTLI
  all.push_back(NewBrotliCompressor());
#endif
#ifdef QUERN_WITH_GZIP
  all.push_back(NewGzipCompressor());
#endif
  return all;
}

Status CannotDecompress(std::string_view algorithm, size_t declared_bytes, std::string_view why) {
  return absl::DataLossError("cannot decompress " + std::string(algorithm) + " to the declared " +
                             std::to_string(declared_bytes) + " bytes: " + std::string(why));
}

}  // namespace quern::remoting
