#include <zstd.h>

#include <memory>

#include "compression/algorithms.h"
#include "compression/context_pool.h"
#include "quern/runtime/check.h"

namespace quern::remoting {
namespace {

constexpr int kLevel = 1;
constexpr std::string_view kMagicNumber = "\x28\xB5\x2F\xFD";

struct ZstdEncoder {
  ZstdEncoder() { QUERN_CHECK(context != nullptr); }
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context{ZSTD_createCCtx(), ZSTD_freeCCtx};
};

struct ZstdDecoder {
  ZstdDecoder() { QUERN_CHECK(context != nullptr); }
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context{ZSTD_createDCtx(), ZSTD_freeDCtx};
};

class ZstdCompressor : public Compressor {
 public:
  std::string_view name() const override { return "zstd"; }

  size_t Compress(std::string_view text, std::span<char> out) const override {
    const size_t written = ZSTD_compressCCtx(encoders_.Borrow()->context.get(), out.data(),
                                             out.size(), text.data(), text.size(), kLevel);
    return ZSTD_isError(written) != 0 ? 0 : written;
  }

  Status Decompress(std::string_view packed, std::span<char> out) const override {
    const auto refuse = [&](std::string_view why) {
      return CannotDecompress(name(), out.size(), why);
    };
    // The library would also accept skippable frames, its formats before 1.0, and further frames.
    if (!packed.starts_with(kMagicNumber)) return refuse("the magic number is missing");
    const size_t frame_bytes = ZSTD_findFrameCompressedSize(packed.data(), packed.size());
    if (ZSTD_isError(frame_bytes) != 0) return refuse(ZSTD_getErrorName(frame_bytes));
    if (frame_bytes != packed.size()) return refuse(kTrailingBytes);

    // This call uses `out` as its window, so the window that the frame declares allocates nothing.
    const size_t written = ZSTD_decompressDCtx(decoders_.Borrow()->context.get(), out.data(),
                                               out.size(), packed.data(), packed.size());
    if (ZSTD_isError(written) != 0) return refuse(ZSTD_getErrorName(written));
    return written == out.size() ? absl::OkStatus() : refuse(kTextIsShorter);
  }

 private:
  mutable ContextPool<ZstdEncoder> encoders_;
  mutable ContextPool<ZstdDecoder> decoders_;
};

}  // namespace

std::unique_ptr<Compressor> NewZstdCompressor() { return std::make_unique<ZstdCompressor>(); }

}  // namespace quern::remoting
