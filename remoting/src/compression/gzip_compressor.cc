#define ZLIB_CONST
#include <zlib.h>

#include <memory>
#include <utility>

#include "compression/algorithms.h"
#include "compression/context_pool.h"
#include "quern/runtime/check.h"

namespace quern::remoting {
namespace {

// The format has no window above 32 KiB, which bounds the decoder. The 16 selects gzip's header.
constexpr int kGzipWindowBits = MAX_WBITS + 16;
constexpr int kMemoryLevel = 8;  // zlib's default

struct GzipEncoder : z_stream {
  GzipEncoder() : z_stream{} {
    const int result = deflateInit2(this, Z_BEST_SPEED, Z_DEFLATED, kGzipWindowBits, kMemoryLevel,
                                    Z_DEFAULT_STRATEGY);
    QUERN_CHECK(result == Z_OK);
  }
  GzipEncoder(const GzipEncoder&) = delete;
  GzipEncoder& operator=(const GzipEncoder&) = delete;
  ~GzipEncoder() { deflateEnd(this); }
};

struct GzipDecoder : z_stream {
  GzipDecoder() : z_stream{} {
    const int result = inflateInit2(this, kGzipWindowBits);
    QUERN_CHECK(result == Z_OK);
  }
  GzipDecoder(const GzipDecoder&) = delete;
  GzipDecoder& operator=(const GzipDecoder&) = delete;
  ~GzipDecoder() { inflateEnd(this); }
};

// Returns false if a size exceeds zlib's 32 bits.
bool SetBuffers(z_stream& stream, std::string_view in, std::span<char> out) {
  stream.next_in = reinterpret_cast<const Bytef*>(in.data());
  stream.avail_in = static_cast<uInt>(in.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  return std::in_range<uInt>(in.size()) && std::in_range<uInt>(out.size());
}

class GzipCompressor : public Compressor {
 public:
  std::string_view name() const override { return "gzip"; }

  size_t Compress(std::string_view text, std::span<char> out) const override {
    const auto stream = encoders_.Borrow();
    deflateReset(stream.get());
    if (!SetBuffers(*stream, text, out)) return 0;
    return deflate(stream.get(), Z_FINISH) == Z_STREAM_END ? stream->total_out : 0;
  }

  Status Decompress(std::string_view packed, std::span<char> out) const override {
    const auto refuse = [&](std::string_view why) {
      return CannotDecompress(name(), out.size(), why);
    };
    char unused = 0;
    if (out.empty()) out = std::span(&unused, 0);  // zlib refuses a null pointer
    const auto stream = decoders_.Borrow();
    inflateReset(stream.get());
    if (!SetBuffers(*stream, packed, out)) return refuse("the limit is 4 GiB");

    if (inflate(stream.get(), Z_FINISH) != Z_STREAM_END) {
      return refuse(stream->msg != nullptr ? stream->msg : kTextDoesNotEnd);
    }
    if (stream->avail_in != 0) return refuse(kTrailingBytes);
    return stream->avail_out == 0 ? absl::OkStatus() : refuse(kTextIsShorter);
  }

 private:
  mutable ContextPool<GzipEncoder> encoders_;
  mutable ContextPool<GzipDecoder> decoders_;
};

}  // namespace

std::unique_ptr<Compressor> NewGzipCompressor() { return std::make_unique<GzipCompressor>(); }

}  // namespace quern::remoting
