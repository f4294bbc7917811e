#include <snappy.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "compression/algorithms.h"

namespace quern::remoting {
namespace {

class SnappyCompressor : public Compressor {
 public:
  std::string_view name() const override { return "snappy"; }

  size_t Compress(std::string_view text, std::span<char> out) const override {
    if (!std::in_range<uint32_t>(text.size())) return 0;  // the format's length has 32 bits
    // The library needs room for its worst case, which is more than the text. A snappy::Sink could
    // bound the output, but does not link with builds without RTTI, which is the library's default.
    const auto room =
        std::make_unique_for_overwrite<char[]>(snappy::MaxCompressedLength(text.size()));
    size_t written = 0;
    snappy::RawCompress(text.data(), text.size(), room.get(), &written);
    if (written > out.size()) return 0;
    std::copy_n(room.get(), written, out.data());
    return written;
  }

  Status Decompress(std::string_view packed, std::span<char> out) const override {
    const auto refuse = [&](std::string_view why) {
      return CannotDecompress(name(), out.size(), why);
    };
    // RawUncompress() takes the size of its output from the input, and allocates nothing.
    size_t bytes = 0;
    if (!snappy::GetUncompressedLength(packed.data(), packed.size(), &bytes)) {
      return refuse("the length is malformed");
    }
    if (bytes != out.size()) return refuse(bytes < out.size() ? kTextIsShorter : kTextDoesNotEnd);
    char unused = 0;
    if (out.empty()) out = std::span(&unused, 0);  // the library calculates with the pointer
    if (snappy::RawUncompress(packed.data(), packed.size(), out.data())) return absl::OkStatus();
    return refuse("the input is damaged or cut off, or more bytes follow its end");
  }
};

}  // namespace

std::unique_ptr<Compressor> NewSnappyCompressor() { return std::make_unique<SnappyCompressor>(); }

}  // namespace quern::remoting
