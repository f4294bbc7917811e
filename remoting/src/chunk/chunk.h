// The message Chunk of wire.proto, written and read without a copy of its data. Pure functions.

#ifndef QUERN_REMOTING_SRC_CHUNK_CHUNK_H_
#define QUERN_REMOTING_SRC_CHUNK_CHUNK_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "connection/frame_writer.h"

namespace quern::remoting {

struct Chunk {
  enum class Kind { kData, kArrived, kDiscard, kOpenLane };

  Kind kind = Kind::kData;
  uint64_t connection = 0;
  uint64_t transfer = 0;
  uint64_t total_bytes = 0;
  uint64_t offset = 0;
  std::string_view data{};
};

// Sends a frame with the chunk, and the frames before it.
void SendChunk(const Chunk& chunk, bool compress, FrameWriter& writer);

// Returns nothing if `body` is malformed. The result points into it.
std::optional<Chunk> ReadChunk(std::string_view body);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CHUNK_CHUNK_H_
