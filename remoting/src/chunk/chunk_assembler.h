// Joins the chunks of the large bodies for one connection, and keeps each body until its message
// arrives. Chunks that it has had are ignored, because a sender begins again when it loses its large
// lane.
//
// No I/O. Used by one owner.

#ifndef QUERN_REMOTING_SRC_CHUNK_CHUNK_ASSEMBLER_H_
#define QUERN_REMOTING_SRC_CHUNK_CHUNK_ASSEMBLER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "chunk/chunk.h"

namespace quern::remoting {

class ChunkAssembler {
 public:
  enum class Result { kIncomplete, kComplete, kMalformed, kTooMuch };

  // `bytes_max` bounds the declared sizes of all bodies that it holds.
  explicit ChunkAssembler(uint64_t bytes_max) : bytes_free_(bytes_max) {}

  // Returns kComplete once for each body.
  Result Add(const Chunk& chunk);

  // Removes a body. Returns nothing if it is unknown or incomplete.
  std::optional<std::string> Take(uint64_t transfer);

 private:
  struct Body {
    uint64_t total_bytes;
    std::string bytes;
  };

  uint64_t bytes_free_;
  uint64_t last_transfer_ = 0;
  std::map<uint64_t, Body> bodies_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CHUNK_CHUNK_ASSEMBLER_H_
