// A connected socket in a LaneLoop, with its encryption. It continues a stream of the executor whose
// handshakes are complete.
//
// All methods and events run under the loop's lock. An event may give the lock up for a while, so the
// socket may be written or closed meanwhile. It must not be destroyed while LaneLoop::IsServing().

#ifndef QUERN_REMOTING_SRC_LANES_LANE_SOCKET_H_
#define QUERN_REMOTING_SRC_LANES_LANE_SOCKET_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/buffer_pool.h"
#include "lanes/lane_loop.h"
#include "security/socket_stream.h"

namespace quern::remoting {

class LaneSocket final : public Stream {
 public:
  LaneSocket(LaneLoop& loop, BufferPool& buffers, DetachedSocket socket, std::string peer_address);

  // Reports events from now on, beginning with the plain text `received`. Returns false if the kernel
  // has no room for another socket.
  bool Start(StreamEvents* events, std::string_view received);

  // Writes and reads once. `ready` has the events of epoll(7). Returns the bytes that it has read.
  size_t Serve(uint32_t ready, std::span<char> buffer);

  int descriptor() const { return socket_.fd.get(); }

  void Write(std::string bytes) override;
  void WriteGathered(std::span<const std::string_view> parts) override;
  size_t unsent_bytes() const override { return socket_.unsent.size() - sent_; }
  void Close() override;
  std::string peer_address() const override { return peer_address_; }

 private:
  void Send(std::span<const std::string_view> parts);
  size_t SendNow(std::span<const std::string_view> parts);
  void SendUnsent();
  void WatchWrites(bool on);
  size_t Receive(std::span<char> buffer);
  void Deliver(std::string_view bytes);
  void End(StreamEnd how);

  LaneLoop& loop_;
  BufferPool& buffers_;
  DetachedSocket socket_;  // without a descriptor once it is closed
  const std::string peer_address_;
  StreamEvents* events_ = nullptr;
  std::string received_;  // before Start()
  bool has_begun_ = false;
  size_t sent_ = 0;  // of socket_.unsent
  bool watches_writes_ = true;
  int write_error_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_SOCKET_H_
