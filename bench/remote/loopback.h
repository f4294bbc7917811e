// Blocking TCP sockets on 127.0.0.1.

#ifndef QUERN_BENCH_REMOTE_LOOPBACK_H_
#define QUERN_BENCH_REMOTE_LOOPBACK_H_

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>

#include "quern/bench/other_process.h"

namespace quern::bench {

inline sockaddr_in LoopbackAddress(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

inline int ConnectToLoopback(int port) {
  const int fd = MustCall("socket", ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in address = LoopbackAddress(port);
  MustCall("connect", ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address));
  return fd;
}

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_LOOPBACK_H_
