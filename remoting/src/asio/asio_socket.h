// A connected socket on an EventLoop. Per turn of the loop it reads and writes limits::kTurnBytes at
// most, and queues the rest of what is written.
//
// It exists as long as a wait refers to it, which may be longer than its Stream: data written before
// Close() is still sent. The loop's thread only, or any one after the loop has stopped.

#ifndef QUERN_REMOTING_SRC_ASIO_ASIO_SOCKET_H_
#define QUERN_REMOTING_SRC_ASIO_ASIO_SOCKET_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "asio/byte_queue.h"
#include "asio/event_loop.h"
#include "quern/remoting/internal/socket.h"
#include "quern/remoting/transport.h"
#include "security/socket_stream.h"

namespace quern::remoting {

class AsioSocket : public std::enable_shared_from_this<AsioSocket> {
 public:
  AsioSocket(EventLoop& loop, Fd fd);

  // Starts to read, and reports events to `events`.
  void Start(StreamEvents* events);

  // Limits the size of each read from now on. 0 pauses reading.
  void LimitReads(size_t bytes);

  void Write(std::span<const std::string_view> parts);
  void Write(std::string_view bytes) { Write(std::span(&bytes, 1)); }
  size_t unsent_bytes() const { return queue_.bytes(); }

  // Sends queued data, then FIN, and reads until the peer's FIN, because closing with unread data
  // would cause an RST that destroys the last bytes. Gives up after limits::kCloseLinger.
  void Close();

  // Sends what the kernel takes at once, and closes the socket. No effect after Close().
  void Drop();

  // Acts as Detachable::Detach().
  std::optional<DetachedSocket> Detach();

 private:
  void AwaitReadable();
  void OnReadable();
  void AwaitWritable();
  void OnWritable();
  size_t SendInTurn(std::span<const std::string_view> parts);
  size_t Send(std::span<const std::string_view> parts, size_t bytes_max);
  void SendAllThatFits();
  void End(StreamEnd how);

  EventLoop& loop_;
  Descriptor descriptor_;
  StreamEvents* events_ = nullptr;
  bool closing_ = false;  // it takes no more writes
  Executor::TimerId linger_timer_ = 0;

  size_t read_bytes_max_ = limits::kTurnBytes;
  bool awaits_readable_ = false;
  WaitMemory read_memory_;

  ByteQueue queue_;
  uint64_t turn_ = 0;  // of the last write
  size_t sent_in_turn_ = 0;
  int write_error_ = 0;
  bool awaits_writable_ = false;
  WaitMemory write_memory_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_ASIO_SOCKET_H_
