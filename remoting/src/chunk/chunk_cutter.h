// Cuts the large bodies of one connection into chunks. Bodies begin in order, and several take
// turns, so that a shorter one does not wait for the end of a longer one.
//
//   const uint64_t transfer = cutter.Add(std::move(body));
//   while (const std::optional<Chunk> chunk = cutter.Next()) Send(*chunk);
//   cutter.OnArrived(transfer);
//   cutter.Remove(transfer);      // its message is sent
//
// No I/O. Used by one owner.

#ifndef QUERN_REMOTING_SRC_CHUNK_CHUNK_CUTTER_H_
#define QUERN_REMOTING_SRC_CHUNK_CHUNK_CUTTER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/fifo.h"
#include "chunk/chunk.h"

namespace quern::remoting {

class ChunkCutter {
 public:
  // Returns the number of the transfer. `body` is not empty.
  uint64_t Add(std::string body);

  // Returns the next chunk, which is valid until Remove(); nothing if none may be sent now.
  std::optional<Chunk> Next();

  // Begins again with the bodies that have not arrived, because chunks may have been lost.
  void Restart();

  // Records the peer's confirmation. Returns false if the transfer is unknown.
  bool OnArrived(uint64_t transfer);
  bool HasArrived(uint64_t transfer) const { return bodies_.at(transfer).arrived; }

  // Ends a transfer and returns its body.
  std::string Remove(uint64_t transfer);

  bool empty() const { return bodies_.empty(); }

 private:
  struct Body {
    std::string bytes;
    size_t sent = 0;
    bool arrived = false;
  };

  void BeginMore();

  std::map<uint64_t, Body> bodies_;
  uint64_t last_added_ = 0;
  uint64_t last_begun_ = 0;
  size_t bytes_begun_ = 0;  // what the peer may hold
  Fifo<uint64_t> turns_;    // the transfers that have begun and have chunks left
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CHUNK_CHUNK_CUTTER_H_
