#include "lanes/lane_socket.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "asio/socket_calls.h"

namespace quern::remoting {

LaneSocket::LaneSocket(LaneLoop& loop, BufferPool& buffers, DetachedSocket socket,
                       std::string peer_address)
    : loop_(loop),
      buffers_(buffers),
      socket_(std::move(socket)),
      peer_address_(std::move(peer_address)) {}

// A new socket is writable, which brings a reader for the bytes that have arrived already.
bool LaneSocket::Start(StreamEvents* events, std::string_view received) {
  if (!socket_.fd.valid()) return true;
  events_ = events;
  received_ = received;
  return loop_.Watch(*this, EPOLLIN | EPOLLOUT);
}

size_t LaneSocket::Serve(uint32_t ready, std::span<char> buffer) {
  if (!std::exchange(has_begun_, true)) {
    const std::string text = std::exchange(received_, {});
    const std::string records = std::exchange(socket_.unread, {});
    if (!text.empty()) events_->OnBytes(text);
    if (!records.empty()) Deliver(records);
  }
  if (events_ != nullptr && (ready & EPOLLOUT) != 0) {
    SendUnsent();
    if (unsent_bytes() == 0) events_->OnWritable();
    if (events_ != nullptr && unsent_bytes() == 0) WatchWrites(false);
  }
  return events_ != nullptr && (ready & ~uint32_t{EPOLLOUT}) != 0 ? Receive(buffer) : 0;
}

size_t LaneSocket::Receive(std::span<char> buffer) {
  const ssize_t got = ::recv(descriptor(), buffer.data(), buffer.size(), 0);
  if (got > 0) {
    Deliver({buffer.data(), static_cast<size_t>(got)});
    return static_cast<size_t>(got);
  }
  if (got == 0 || (errno != EAGAIN && errno != EINTR)) End(EndOf(got == 0 ? write_error_ : errno));
  return 0;
}

void LaneSocket::Deliver(std::string_view bytes) {
  if (events_ == nullptr) return;
  if (socket_.cipher == nullptr) return events_->OnBytes(bytes);
  socket_.cipher->Feed(bytes);
  for (std::string_view text; events_ != nullptr && !(text = socket_.cipher->Read()).empty();) {
    events_->OnBytes(text);
  }
  if (events_ == nullptr || !socket_.cipher->failed()) return;
  StreamEvents& events = *events_;
  Close();
  events.OnEnd(StreamEnd::kLocal);
}

void LaneSocket::Write(std::string bytes) {
  const std::string_view part = bytes;
  WriteGathered({&part, 1});
}

void LaneSocket::WriteGathered(std::span<const std::string_view> parts) {
  if (!socket_.fd.valid()) return;
  if (socket_.cipher == nullptr) return Send(parts);
  socket_.cipher->Encrypt(parts, [this](std::string_view records) { Send({&records, 1}); });
}

void LaneSocket::Send(std::span<const std::string_view> parts) {
  size_t sent = unsent_bytes() == 0 ? SendNow(parts) : 0;
  if (write_error_ != 0) return;
  for (const std::string_view part : parts) {
    if (sent < part.size()) {
      buffers_.Reserve(&socket_.unsent, part.size() - sent);
      socket_.unsent.append(part.substr(sent));
    }
    sent -= std::min(sent, part.size());
  }
  if (unsent_bytes() != 0) WatchWrites(true);
}

// Returns the number of bytes that the kernel has taken.
size_t LaneSocket::SendNow(std::span<const std::string_view> parts) {
  return write_error_ != 0 ? 0 : SendOrShutDown(descriptor(), parts, SIZE_MAX, &write_error_);
}

void LaneSocket::SendUnsent() {
  std::string& unsent = socket_.unsent;
  const std::string_view rest = std::string_view(unsent).substr(sent_);
  sent_ += SendNow({&rest, 1});
  if (sent_ == unsent.size()) {
    buffers_.Give(std::exchange(unsent, {}));
    sent_ = 0;
  } else if (sent_ > unsent.size() / 2) {
    unsent.erase(0, std::exchange(sent_, 0));
  }
}

// If the kernel refuses to report room, the unsent bytes would wait for ever. So the reader is made to
// find the end of the connection. A refusal to end the reports is tried again at the next one.
void LaneSocket::WatchWrites(bool on) {
  if (watches_writes_ == on) return;
  if (loop_.Watch(*this, EPOLLIN | (on ? EPOLLOUT : 0U))) {
    watches_writes_ = on;
  } else if (on) {
    write_error_ = errno;
    ::shutdown(descriptor(), SHUT_RDWR);
  }
}

// The executor lingers for the rest, but it may be stopped before, so the kernel gets what it takes.
void LaneSocket::Close() {
  if (!socket_.fd.valid()) return;
  if (socket_.cipher != nullptr) {
    socket_.cipher->Finish([this](std::string_view last) { Send({&last, 1}); });
  }
  SendUnsent();
  events_ = nullptr;
  loop_.Watch(*this, 0);
  socket_.unsent.erase(0, std::exchange(sent_, 0));
  socket_.close(std::move(socket_.fd), std::exchange(socket_.unsent, {}));
}

void LaneSocket::End(StreamEnd how) {
  loop_.Watch(*this, 0);
  socket_.fd = Fd();
  std::exchange(events_, nullptr)->OnEnd(how);
}

}  // namespace quern::remoting
