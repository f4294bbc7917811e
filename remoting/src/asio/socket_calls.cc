#include "asio/socket_calls.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>

namespace quern::remoting {
namespace {

// Sends the beginning of `parts` with one system call, and returns its result.
ssize_t SendGathered(int fd, std::span<const std::string_view> parts, size_t bytes_max) {
  std::array<iovec, kGatheredPartsMax> pieces;
  size_t count = 0;
  for (std::string_view part : parts) {
    part = part.substr(0, bytes_max);
    if (part.empty()) continue;
    pieces[count] = {.iov_base = const_cast<char*>(part.data()), .iov_len = part.size()};
    bytes_max -= part.size();
    if (++count == pieces.size()) break;
  }
  if (count == 0) return 0;
  if (count == 1) return ::send(fd, pieces[0].iov_base, pieces[0].iov_len, MSG_NOSIGNAL);
  msghdr message{};
  message.msg_iov = pieces.data();
  message.msg_iovlen = count;
  return ::sendmsg(fd, &message, MSG_NOSIGNAL);
}

}  // namespace

StreamEnd EndOf(int error) {
  if (error == 0) return StreamEnd::kFin;
  // A connection that times out reports its last ICMP error, which may be any, even ECONNREFUSED.
  return error == ECONNRESET || error == EPIPE ? StreamEnd::kReset : StreamEnd::kTimeout;
}

size_t SendOrShutDown(int fd, std::span<const std::string_view> parts, size_t bytes_max,
                      int* error) {
  const ssize_t sent = SendGathered(fd, parts, bytes_max);
  if (sent >= 0) return static_cast<size_t>(sent);
  if (errno == EAGAIN || errno == EINTR) return 0;
  *error = errno;
  ::shutdown(fd, SHUT_RDWR);
  return 0;
}

}  // namespace quern::remoting
