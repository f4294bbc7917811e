#include "asio/asio_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"

namespace quern::remoting {
namespace {

using boost::system::error_code;

constexpr size_t kGatheredPartsMax = 64;

StreamEnd EndOf(int error) {
  if (error == 0) return StreamEnd::kFin;
  // A connection that times out reports its last ICMP error, which may be any, even ECONNREFUSED.
  return error == ECONNRESET || error == EPIPE ? StreamEnd::kReset : StreamEnd::kTimeout;
}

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

AsioSocket::AsioSocket(EventLoop& loop, Fd fd)
    : loop_(loop), descriptor_(loop.io()), queue_(loop.pool()) {
  error_code error;
  descriptor_.assign(fd.get(), error);
  if (!error) fd.release();
}

void AsioSocket::Start(StreamEvents* events) {
  if (closing_) return;
  events_ = events;
  if (descriptor_.is_open()) return AwaitReadable();
  loop_.PostFor(shared_from_this(), [this] { End(StreamEnd::kReset); });
}

void AsioSocket::LimitReads(size_t bytes) {
  if (closing_) return;
  if (std::exchange(read_bytes_max_, std::min(bytes, limits::kTurnBytes)) == 0) AwaitReadable();
}

void AsioSocket::AwaitReadable() {
  if (!descriptor_.is_open() || read_bytes_max_ == 0) return;
  if (std::exchange(awaits_readable_, true)) return;
  descriptor_.async_wait(Descriptor::wait_read,
                         read_memory_.Bind([this, self = shared_from_this()](const error_code&) {
                           awaits_readable_ = false;
                           OnReadable();
                           loop_.PostFor(self, [this] { AwaitReadable(); });
                         }));
}

void AsioSocket::OnReadable() {
  loop_.NoteAwake();
  if (!descriptor_.is_open() || read_bytes_max_ == 0) return;
  char* const buffer = loop_.read_buffer().data();
  const ssize_t got = ::recv(descriptor_.native_handle(), buffer, read_bytes_max_, 0);
  if (got < 0 && errno != EAGAIN && errno != EINTR) return End(EndOf(errno));
  if (got == 0) return End(EndOf(write_error_));
  if (got > 0 && events_ != nullptr) events_->OnBytes({buffer, static_cast<size_t>(got)});
}

void AsioSocket::Write(std::span<const std::string_view> parts) {
  QUERN_DCHECK(loop_.IsCallerSerialized());
  if (closing_) return;
  const bool was_empty = queue_.empty();
  size_t sent = was_empty ? SendInTurn(parts) : 0;
  if (write_error_ != 0) return;
  for (const std::string_view part : parts) {
    if (sent < part.size()) queue_.Append(part.substr(sent));
    sent -= std::min(sent, part.size());
  }
  if (was_empty && !queue_.empty()) loop_.PostFor(shared_from_this(), [this] { AwaitWritable(); });
}

void AsioSocket::AwaitWritable() {
  if (!descriptor_.is_open() || queue_.empty() || write_error_ != 0) return;
  if (std::exchange(awaits_writable_, true)) return;
  descriptor_.async_wait(Descriptor::wait_write,
                         write_memory_.Bind([this, self = shared_from_this()](const error_code&) {
                           awaits_writable_ = false;
                           OnWritable();
                           loop_.PostFor(self, [this] { AwaitWritable(); });
                         }));
}

void AsioSocket::OnWritable() {
  loop_.NoteAwake();
  if (queue_.empty()) return;
  std::array<std::string_view, kGatheredPartsMax> parts;
  queue_.Consume(SendInTurn(queue_.Peek(parts)));
  // The time of a closed socket is short, so it does not wait for its turn.
  if (closing_) return SendAllThatFits();
  if (queue_.empty() && events_ != nullptr) events_->OnWritable();
}

size_t AsioSocket::SendInTurn(std::span<const std::string_view> parts) {
  if (std::exchange(turn_, loop_.turn()) != loop_.turn()) sent_in_turn_ = 0;
  // A small rest of the turn is not worth a system call.
  if (sent_in_turn_ > limits::kTurnBytes / 2) return 0;
  const size_t sent = Send(parts, limits::kTurnBytes - sent_in_turn_);
  sent_in_turn_ += sent;
  return sent;
}

// Returns the number of bytes that the kernel has taken.
size_t AsioSocket::Send(std::span<const std::string_view> parts, size_t bytes_max) {
  if (write_error_ != 0) return 0;
  const ssize_t sent = SendGathered(descriptor_.native_handle(), parts, bytes_max);
  if (sent >= 0) return static_cast<size_t>(sent);
  if (errno == EAGAIN || errno == EINTR) return 0;
  // The reading side reports the end, after the peer's last bytes, which may say why it has closed.
  write_error_ = errno;
  ::shutdown(descriptor_.native_handle(), SHUT_RDWR);
  return 0;
}

// Sends the queue until the kernel takes no more. If that was all after Close(), FIN follows.
void AsioSocket::SendAllThatFits() {
  std::array<std::string_view, kGatheredPartsMax> parts;
  while (const size_t sent = Send(queue_.Peek(parts), SIZE_MAX)) queue_.Consume(sent);
  if (closing_ && queue_.empty()) ::shutdown(descriptor_.native_handle(), SHUT_WR);
}

void AsioSocket::Close() {
  if (std::exchange(closing_, true)) return;
  events_ = nullptr;
  SendAllThatFits();
  read_bytes_max_ = limits::kTurnBytes;
  AwaitReadable();
  linger_timer_ = loop_.PostAfter(limits::kCloseLinger,
                                  [self = shared_from_this()] { self->End(StreamEnd::kLocal); });
}

void AsioSocket::Drop() {
  if (closing_) return;
  events_ = nullptr;
  SendAllThatFits();
  End(StreamEnd::kLocal);
}

void AsioSocket::End(StreamEnd how) {
  closing_ = true;
  loop_.Cancel(linger_timer_);
  queue_.Consume(queue_.bytes());
  error_code ignored;
  descriptor_.close(ignored);
  if (StreamEvents* const events = std::exchange(events_, nullptr)) events->OnEnd(how);
}

}  // namespace quern::remoting
