// A stream whose socket is served by another thread, where a StreamPump reads, writes, encrypts and
// filters. Its methods and events are on the executor, like those of every stream.
//
// A message changes threads once more in each direction. That pays only if there are idle cores,
// and the executor is busy with encryption, compression or bulk data.

#ifndef QUERN_REMOTING_SRC_ASIO_THREADED_STREAM_H_
#define QUERN_REMOTING_SRC_ASIO_THREADED_STREAM_H_

#include <memory>
#include <span>
#include <string_view>

#include "asio/asio_stream.h"
#include "asio/doorbell.h"
#include "asio/stream_pump.h"

namespace quern::remoting {

class ThreadedStream final : public AsioStream {
 public:
  ThreadedStream(EventLoop& executor, Fd fd, EventLoop& socket_loop);
  ~ThreadedStream() override;

  void Start(StreamEvents* events) override;
  void WriteGathered(std::span<const std::string_view> parts) override;
  bool Offload(const std::shared_ptr<StreamFilter>& filter) override;
  bool OffloadCipher(const std::shared_ptr<StreamCipher>& cipher, std::string_view unread) override;
  size_t unsent_bytes() const override;
  void Close() override;

 private:
  void Deliver(StreamEvents& events);
  void ReleasePump(void (StreamPump::*last_call)());

  EventLoop& socket_loop_;
  const std::shared_ptr<Doorbell> bell_;
  std::shared_ptr<StreamPump> pump_;  // shared with the closures for it; null once closed or ended
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_THREADED_STREAM_H_
