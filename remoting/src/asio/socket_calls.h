// The system calls on a connected socket that do not depend on the thread that serves it.
// Thread-safe; no function blocks.

#ifndef QUERN_REMOTING_SRC_ASIO_SOCKET_CALLS_H_
#define QUERN_REMOTING_SRC_ASIO_SOCKET_CALLS_H_

#include <cstddef>
#include <span>
#include <string_view>

#include "quern/remoting/transport.h"

namespace quern::remoting {

inline constexpr size_t kGatheredPartsMax = 64;

// Returns how a stream has ended with this errno; 0 stands for the peer's FIN.
StreamEnd EndOf(int error);

// Sends the beginning of `parts` with one system call, and returns the number of bytes that the kernel
// has taken. If the connection has failed, it sets `error` and shuts the socket down. The reading side
// then reports the end, after the peer's last bytes, which may say why it has closed.
size_t SendOrShutDown(int fd, std::span<const std::string_view> parts, size_t bytes_max,
                      int* error);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_SOCKET_CALLS_H_
