// A connected socket in a LaneLoop, with its encryption. It has the thread contract of a LaneStream.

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
#include "lanes/lane_stream.h"
#include "security/socket_stream.h"

namespace quern::remoting {

class LaneSocket final : public LaneStream {
 public:
  LaneSocket(LaneLoop& loop, BufferPool& buffers, DetachedSocket socket, std::string peer_address);

  // Reports events from now on, beginning with the plain text `received`. Returns false if the kernel
  // has no room for another socket.
  bool Start(StreamEvents* events, std::string_view received);

  size_t Serve(uint32_t ready, std::span<char> buffer) override;
  int descriptor() const override { return socket_.fd.get(); }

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
