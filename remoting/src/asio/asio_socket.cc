#include "asio/asio_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "asio/socket_calls.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"

namespace quern::remoting {

using boost::system::error_code;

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
  return SendOrShutDown(descriptor_.native_handle(), parts, bytes_max, &write_error_);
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

std::optional<DetachedSocket> AsioSocket::Detach() {
  if (closing_ || write_error_ != 0 || !descriptor_.is_open()) return std::nullopt;
  closing_ = true;
  events_ = nullptr;
  const auto close = [&loop = loop_](Fd fd, std::string unsent) {
    auto linger = [&loop, fd = std::make_shared<Fd>(std::move(fd)), unsent = std::move(unsent)] {
      const auto socket = std::make_shared<AsioSocket>(loop, std::move(*fd));
      socket->Write(unsent);
      socket->Close();
    };
    loop.OnIoThread() ? linger() : loop.Post(std::move(linger));
  };
  // release() ends the waits, and takes the descriptor out of Asio's epoll set.
  return DetachedSocket{.fd = Fd(descriptor_.release()), .unsent = queue_.PopAll(), .close = close};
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
