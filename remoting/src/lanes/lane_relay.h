// The stand-in, in a LaneLoop, of a stream that cannot leave the executor, such as a WebSocket. The
// executor only passes bytes through it. The loop's reader takes them, so codecs run there as they do for
// a socket, and cannot delay the lease.
//
// It has the thread contract of a LaneStream, except where noted. The executor destroys it.

#ifndef QUERN_REMOTING_SRC_LANES_LANE_RELAY_H_
#define QUERN_REMOTING_SRC_LANES_LANE_RELAY_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lanes/lane_loop.h"
#include "lanes/lane_stream.h"

namespace quern::remoting {

class LaneRelay final : public LaneStream {
 public:
  // The first three act as StreamEvents.
  struct Events {
    std::function<void(std::string_view)> on_bytes;
    std::function<void()> on_writable;
    std::function<void(StreamEnd)> on_end;
    std::function<void()> wants_pump;  // the executor is to call Pump()
  };

  LaneRelay(LaneLoop& loop, std::unique_ptr<Stream> inner, Events events);

  // Returns false if the kernel has no room for another descriptor.
  bool Start();

  // These pass on the events of the inner stream. The first returns the bytes that wait for the reader.
  size_t OnInnerBytes(std::string_view bytes);
  void OnInnerEnd(StreamEnd how);

  // Passes the writes and the close to the inner stream. Also call it when that has become writable.
  // Executor only, without the lock.
  void Pump();

  size_t Serve(uint32_t ready, std::span<char> buffer) override;
  int descriptor() const override { return bell_.get(); }

  void Write(std::string bytes) override;
  size_t unsent_bytes() const override;
  void Close() override;
  std::string peer_address() const override { return peer_address_; }

 private:
  void SetReadable(bool readable);
  void PumpSoon();

  LaneLoop& loop_;
  std::unique_ptr<Stream> inner_;  // executor only; null once it is closed
  const Events events_;
  const std::string peer_address_;
  const Fd bell_;  // an eventfd that is readable while the reader has work

  std::deque<std::string> unread_;
  size_t unread_bytes_ = 0;
  std::optional<StreamEnd> end_;  // it follows unread_
  bool is_readable_ = false;

  std::vector<std::string> unwritten_;
  size_t unwritten_bytes_ = 0;  // including those that Pump() is writing
  size_t inner_unsent_bytes_ = 0;
  mutable bool owes_writable_ = false;
  bool pump_is_due_ = false;
  bool closed_ = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_RELAY_H_
