// Compressed frames. The body of a frame with kFlagCompressed is:
//
//   1 byte   the position of the algorithm in the receiver's Hello.compressors, from 0
//   4 bytes  the size of the original body, little endian
//   ..       the output of the algorithm
//
// Each frame stands alone, so a connection keeps no dictionary. No I/O.

#ifndef QUERN_REMOTING_SRC_FRAME_FRAME_COMPRESSION_H_
#define QUERN_REMOTING_SRC_FRAME_FRAME_COMPRESSION_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "frame/frame.h"
#include "quern/remoting/compressor.h"
#include "quern/remoting/transport.h"

namespace quern::remoting {

// The algorithms of a node. Shared, because other threads may use them after its end. Thread-safe.
class Compressors {
 public:
  struct Choice {
    const Compressor* compressor = nullptr;
    uint8_t position = 0;  // in the peer's list
  };

  explicit Compressors(std::vector<std::shared_ptr<const Compressor>> all = {})
      : all_(std::move(all)) {}

  std::vector<std::string> names() const;

  // Returns `wanted` if both sides have it, else the first one that they have, if any.
  std::optional<Choice> Choose(std::string_view wanted, std::span<const std::string> of_peer) const;

  // Appends a frame: compressed if it is smaller then, else as it is.
  void Pack(const Choice& choice, FrameHeader header, std::string_view body, std::string* out);

  // Returns the size that a compressed body declares; 0 if it has none, or exceeds a frame.
  static size_t DeclaredBytes(std::string_view body);

  // Appends the original of a compressed body. Returns false, and appends nothing, if it is
  // malformed.
  bool Unpack(std::string_view body, std::string* out) const;

  uint64_t bytes_saved() const { return bytes_saved_.load(std::memory_order_relaxed); }

 private:
  const std::vector<std::shared_ptr<const Compressor>> all_;
  std::atomic<uint64_t> bytes_saved_ = 0;
};

// Compresses the outgoing frames that have kFlagToCompress, and restores incoming ones. It passes on
// what it cannot restore, so that the Connection finds the error and names the reason.
class FrameFilter final : public StreamFilter {
 public:
  explicit FrameFilter(std::shared_ptr<Compressors> compressors)
      : compressors_(std::move(compressors)) {}

  // Starts the work after the handshake, before a frame has the flag. Called once, on any thread.
  void Start(Compressors::Choice choice);

  void Outgoing(std::string_view bytes, std::string* out) override;
  size_t Incoming(std::string_view bytes, std::string* out) override;

 private:
  void Restore(FrameHeader header, std::string* out);

  const std::shared_ptr<Compressors> compressors_;
  Compressors::Choice choice_;  // the write of a frame with the flag publishes it
  std::atomic<bool> started_ = false;
  std::string held_;    // an incomplete header, or an incomplete compressed frame
  size_t passing_ = 0;  // remaining bytes of a frame that is passed on
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FRAME_FRAME_COMPRESSION_H_
