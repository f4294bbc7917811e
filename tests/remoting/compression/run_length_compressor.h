// A Compressor as a user would write one: each run of equal bytes becomes its length and the byte.

#ifndef QUERN_TESTS_REMOTING_COMPRESSION_RUN_LENGTH_COMPRESSOR_H_
#define QUERN_TESTS_REMOTING_COMPRESSION_RUN_LENGTH_COMPRESSOR_H_

#include <algorithm>
#include <cstdint>

#include "quern/remoting/compressor.h"

namespace quern::remoting {

class RunLengthCompressor : public Compressor {
 public:
  std::string_view name() const override { return "runs"; }

  size_t Compress(std::string_view text, std::span<char> out) const override {
    size_t written = 0;
    while (!text.empty()) {
      if (out.size() - written < 2) return 0;
      const std::string_view next = text.substr(0, UINT8_MAX);
      const size_t run = std::min(next.find_first_not_of(next[0]), next.size());
      out[written++] = static_cast<char>(run);
      out[written++] = next[0];
      text.remove_prefix(run);
    }
    return written;
  }

  Status Decompress(std::string_view packed, std::span<char> out) const override {
    for (; packed.size() >= 2; packed.remove_prefix(2)) {
      const size_t run = static_cast<uint8_t>(packed[0]);
      if (run == 0 || run > out.size()) break;
      std::ranges::fill(out.first(run), packed[1]);
      out = out.subspan(run);
    }
    if (packed.empty() && out.empty()) return absl::OkStatus();
    return absl::DataLossError("the runs do not add up to the declared size");
  }
};

}  // namespace quern::remoting

#endif  // QUERN_TESTS_REMOTING_COMPRESSION_RUN_LENGTH_COMPRESSOR_H_
