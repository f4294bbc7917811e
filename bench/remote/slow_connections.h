// Connections to a port on 127.0.0.1 that never complete a handshake: they send the start of a TLS
// record byte by byte. Used by one thread.

#ifndef QUERN_BENCH_REMOTE_SLOW_CONNECTIONS_H_
#define QUERN_BENCH_REMOTE_SLOW_CONNECTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quern::bench {

class SlowConnections {
 public:
  // Opens the connections, and sends the first byte on each.
  SlowConnections(int port, size_t count);
  ~SlowConnections();
  SlowConnections(const SlowConnections&) = delete;
  SlowConnections& operator=(const SlowConnections&) = delete;

  // Sends the second byte on one connection per `interval`. A connection that the node has closed
  // is opened again instead. Returns the number of those. Blocks the thread.
  int64_t SendNextBytes(std::chrono::microseconds interval);

 private:
  int Open() const;

  const int port_;
  std::vector<int> sockets_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_SLOW_CONNECTIONS_H_
