#include <brotli/decode.h>
#include <brotli/encode.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "compression/algorithms.h"
#include "compression/context_pool.h"

namespace quern::remoting {
namespace {

constexpr uint32_t kQuality = 1;
constexpr uint32_t kWindowBits = 18;
// No block is larger with these parameters, and no table of Huffman codes with any.
constexpr size_t kUsualBlockBytesMax = 2u << 20;

// The allocator of one encoder or decoder. Brotli cannot reset its states, so their memory is
// reused instead. There are never more blocks than a state uses at the same time, about ten.
class BrotliHeap {
 public:
  void set_block_bytes_max(size_t bytes) { block_bytes_max_ = bytes; }

  static void* Allocate(void* heap, size_t bytes) {
    return static_cast<BrotliHeap*>(heap)->Take(bytes);
  }
  static void Free(void* heap, void* address) { static_cast<BrotliHeap*>(heap)->Give(address); }

 private:
  struct Block {
    std::vector<std::byte> memory;
    bool used = false;
  };

  void* Take(size_t bytes) {
    if (bytes > block_bytes_max_) return nullptr;
    auto block = std::ranges::find(blocks_, false, &Block::used);
    if (block == blocks_.end()) block = blocks_.emplace(block);
    if (block->memory.size() < bytes) block->memory = std::vector<std::byte>(bytes);
    block->used = true;
    return block->memory.data();
  }

  void Give(const void* address) {
    for (Block& block : blocks_) {
      if (block.memory.data() != address) continue;
      block.used = false;
      if (block.memory.size() > kUsualBlockBytesMax) block = Block();
    }
  }

  size_t block_bytes_max_ = SIZE_MAX;
  std::vector<Block> blocks_;
};

// The remaining input and output, which Brotli advances.
struct BrotliBuffers {
  BrotliBuffers(std::string_view input, std::span<char> output)
      : in(reinterpret_cast<const uint8_t*>(input.data())),
        in_bytes(input.size()),
        out(reinterpret_cast<uint8_t*>(output.data())),
        out_bytes(output.size()) {}

  const uint8_t* in;
  size_t in_bytes;
  uint8_t* out;
  size_t out_bytes;
};

class BrotliCompressor : public Compressor {
 public:
  std::string_view name() const override { return "brotli"; }

  size_t Compress(std::string_view text, std::span<char> out) const override {
    const auto heap = encoder_heaps_.Borrow();
    const std::unique_ptr<BrotliEncoderState, decltype(&BrotliEncoderDestroyInstance)> state(
        BrotliEncoderCreateInstance(BrotliHeap::Allocate, BrotliHeap::Free, heap.get()),
        BrotliEncoderDestroyInstance);
    BrotliEncoderSetParameter(state.get(), BROTLI_PARAM_QUALITY, kQuality);
    BrotliEncoderSetParameter(state.get(), BROTLI_PARAM_LGWIN, kWindowBits);

    BrotliBuffers left(text, out);
    BrotliEncoderCompressStream(state.get(), BROTLI_OPERATION_FINISH, &left.in_bytes, &left.in,
                                &left.out_bytes, &left.out, nullptr);
    return BrotliEncoderIsFinished(state.get()) == BROTLI_TRUE ? out.size() - left.out_bytes : 0;
  }

  Status Decompress(std::string_view packed, std::span<char> out) const override {
    const auto refuse = [&](std::string_view why) {
      return CannotDecompress(name(), out.size(), why);
    };
    // A few bytes can make the decoder fill a window of 16 MiB before it writes to `out`. An honest
    // input needs at most the size of its text, rounded up to a power of two.
    const auto heap = decoder_heaps_.Borrow();
    heap->set_block_bytes_max(kUsualBlockBytesMax + 2 * out.size());
    const std::unique_ptr<BrotliDecoderState, decltype(&BrotliDecoderDestroyInstance)> state(
        BrotliDecoderCreateInstance(BrotliHeap::Allocate, BrotliHeap::Free, heap.get()),
        BrotliDecoderDestroyInstance);

    BrotliBuffers left(packed, out);
    const BrotliDecoderResult result = BrotliDecoderDecompressStream(
        state.get(), &left.in_bytes, &left.in, &left.out_bytes, &left.out, nullptr);
    if (result == BROTLI_DECODER_RESULT_ERROR) {
      return refuse(BrotliDecoderErrorString(BrotliDecoderGetErrorCode(state.get())));
    }
    if (result != BROTLI_DECODER_RESULT_SUCCESS) return refuse(kTextDoesNotEnd);
    if (left.in_bytes != 0) return refuse(kTrailingBytes);
    return left.out_bytes == 0 ? absl::OkStatus() : refuse(kTextIsShorter);
  }

 private:
  mutable ContextPool<BrotliHeap> encoder_heaps_;
  mutable ContextPool<BrotliHeap> decoder_heaps_;
};

}  // namespace

std::unique_ptr<Compressor> NewBrotliCompressor() { return std::make_unique<BrotliCompressor>(); }

}  // namespace quern::remoting
