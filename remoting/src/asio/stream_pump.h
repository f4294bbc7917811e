// The half of a ThreadedStream that runs on the socket's thread:
//
//   outgoing() -> filter -> cipher -> socket -> cipher -> filter -> incoming()
//
// It takes writes only while the socket has none queued, and reads and filters only while the
// incoming queue has room. The loop's thread only, except where noted.

#ifndef QUERN_REMOTING_SRC_ASIO_STREAM_PUMP_H_
#define QUERN_REMOTING_SRC_ASIO_STREAM_PUMP_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "asio/asio_socket.h"
#include "asio/doorbell.h"
#include "asio/stream_queues.h"
#include "security/socket_stream.h"

namespace quern::remoting {

class StreamPump final : private StreamEvents {
 public:
  // Any thread may create it. It rings `stream_bell` when the queues have something for the stream.
  StreamPump(EventLoop& loop, Fd fd, std::shared_ptr<Doorbell> stream_bell);
  // Runs after Close() or Drop(), or after the loop has stopped.
  ~StreamPump() override;

  // Thread-safe.
  OutgoingQueue& outgoing() { return outgoing_; }
  IncomingQueue& incoming() { return incoming_; }
  void Wake() { bell_->Ring(); }

  void Start();

  // Each ends a Hold() of both queues. `earlier` are the writes that the new stage must not see.
  void AddCipher(std::shared_ptr<StreamCipher> cipher, std::string_view earlier,
                 const std::string& unread);
  void AddFilter(std::shared_ptr<StreamFilter> filter, std::string_view earlier);

  // Each passes all writes to the socket, and then calls its function of the same name.
  void Close();
  void Drop();

 private:
  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(StreamEnd end) override;

  void Run();
  void SendEarlier(std::string_view writes);
  void SendBatch();
  void FilterAndSend();
  void Send(std::span<const std::string_view> parts);
  void CloseSocket();

  void Decrypt(std::string_view bytes);
  void Receive(std::string_view text);
  size_t FilterReceived(std::string_view text);
  void Deliver(std::string text);
  void PaceReading();

  EventLoop& loop_;
  const std::shared_ptr<Doorbell> bell_;
  const std::shared_ptr<Doorbell> stream_bell_;
  OutgoingQueue outgoing_;
  IncomingQueue incoming_;

  Fd fd_;  // until Start()
  std::shared_ptr<AsioSocket> socket_;
  std::shared_ptr<StreamCipher> cipher_;
  std::shared_ptr<StreamFilter> filter_;
  ByteQueue batch_;
  size_t taken_bytes_ = 0;  // of writes that the socket has not sent completely
  ByteQueue unfiltered_;    // received text that waits for room; one read at most
  // The capacities that the filter has needed. With less, it would allocate again.
  size_t outgoing_capacity_ = 0;
  size_t incoming_capacity_ = 0;
  std::optional<StreamEnd> end_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_STREAM_PUMP_H_
