// A Stream that a LaneLoop serves. It continues a stream of the executor whose handshakes are complete.
//
// All methods and events run under the loop's lock. An event may give the lock up for a while, so the
// stream may be written or closed meanwhile. It must not be destroyed while LaneLoop::IsServing().

#ifndef QUERN_REMOTING_SRC_LANES_LANE_STREAM_H_
#define QUERN_REMOTING_SRC_LANES_LANE_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <span>

#include "quern/remoting/transport.h"

namespace quern::remoting {

class LaneStream : public Stream {
 public:
  virtual int descriptor() const = 0;

  // Writes and reads once. `ready` has the events of epoll(7). Returns the bytes that it has read.
  virtual size_t Serve(uint32_t ready, std::span<char> buffer) = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_STREAM_H_
