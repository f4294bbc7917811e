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
#ifdef QUERN_WITH_SNAPPY
  all.push_back(NewSnappyCompressor());
#endif
  return all;
}

std::string HowToBuildWith(std::string_view algorithm) {
  const auto with = [](const std::string& package, const std::string& option) {
    return "install " + package + " (Debian's name) and build Quern with -DQUERN_BUILD_" + option +
           "=ON";
  };
  if (algorithm == "zstd") return with("libzstd-dev", "ZSTD");
  if (algorithm == "brotli") return with("libbrotli-dev", "BROTLI");
  if (algorithm == "gzip") return with("zlib1g-dev", "GZIP");
  if (algorithm == "snappy") return with("libsnappy-dev", "SNAPPY");
  return "";
}

Status CannotDecompress(std::string_view algorithm, size_t declared_bytes, std::string_view why) {
  return absl::DataLossError("cannot decompress " + std::string(algorithm) + " to the declared " +
                             std::to_string(declared_bytes) + " bytes: " + std::string(why));
}

}  // namespace quern::remoting
