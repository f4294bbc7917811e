// One end of a connection, as a state machine without I/O: it consumes bytes and time, and produces
// bytes and events.
//
//   Connection connection(options, actions, now);
//   connection.Start();                // the dialler sends its Hello
//   connection.OnBytes(bytes, now);    // -> actions.Send, actions.OnOpen, actions.OnUser, ..
//   connection.encoder().AddUser(message, now); connection.Flush();
//   connection.Tick(now);              // timeouts and pings
//
// The states are handshake, open and closed; a closed connection ignores all input. The class uses
// no sockets and no clock, and knows no other connections. It is used by one owner. An action may
// call back into the connection, but must not destroy it.

#ifndef QUERN_REMOTING_SRC_CONNECTION_CONNECTION_H_
#define QUERN_REMOTING_SRC_CONNECTION_CONNECTION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "connection/batch_decoder.h"
#include "connection/batch_encoder.h"
#include "connection/handshake.h"
#include "frame/frame.h"
#include "frame/frame_compression.h"
#include "quern/remoting/network.h"

namespace quern::remoting {

// The properties that all connections of a node share. They may change. Must outlive the
// connections.
struct LocalNode {
  NodeIdentity identity;
  uint64_t view_version = 0;
  Duration handshake_timeout = std::chrono::seconds(3);
  Duration idle_ping = std::chrono::seconds(2);
  Duration idle_timeout = std::chrono::seconds(10);
  Duration tick_period = limits::kTickPeriod;
  // Shared with the threads that send or compress.
  std::shared_ptr<BufferPool> buffers = std::make_shared<BufferPool>();
  std::shared_ptr<Compressors> compressors = std::make_shared<Compressors>();
};

// The functions that a connection calls on its owner. Messages arrive through BatchSink.
class ConnectionActions : public BatchSink, public ByteSink {
 public:
  // Handles a frame with FrameRole::kData. Any result but kNone closes the connection.
  virtual CloseReason OnFrame(FrameType, std::string_view) { return CloseReason::kUnexpectedFrame; }

  // Called when the peer's Hello is valid. May complete the peer's identity. Any result but kNone
  // refuses the peer.
  virtual CloseReason Admit(PeerHello& peer) = 0;

  // The handshake is complete.
  virtual void OnOpen(const PeerHello& peer) = 0;

  // The last call. `by_peer` is true if the reason came in the peer's Close frame. Bytes sent
  // before must still be written, followed by FIN.
  virtual void OnClosed(CloseReason reason, bool by_peer) = 0;
};

struct ConnectionOptions {
  const LocalNode* local = nullptr;
  bool dialler = false;
  OwnHello hello{};  // the acceptor takes the lane of the dialler, and expects no process
};

class Connection final : private FrameSink {
 public:
  Connection(ConnectionOptions options, ConnectionActions& actions, Time now);

  // Sends the dialler's Hello. The acceptor waits for it.
  void Start();

  void OnBytes(std::string_view bytes, Time now);

  // Sends everything that was added, in one piece. Call it when the stream is writable.
  void Flush();

  // Checks timeouts and sends pings. Call it every LocalNode::tick_period. If the peer has been heard
  // since the last frame was sent to it, the first `rest` of its silence does not count.
  void Tick(Time now, Duration rest = Duration::zero());

  // Closes the connection. Sends the reason, unless the peer has not sent a valid Hello.
  void Close(CloseReason reason, std::string_view detail = {});

  // Sends a Ping. awaits_barrier() is true until its Pong shows that the peer has read all before it.
  void SendBarrier();
  bool awaits_barrier() const { return barrier_ != 0; }

  // Uses the view version and the buffers of `local` from now on.
  void MoveTo(const LocalNode& local);

  // Closes without a Close frame and without an action, because the stream has ended.
  void Abandon() { state_ = State::kClosed; }

  // Takes the messages that the next Flush() sends. Only while open.
  BatchEncoder& encoder() { return encoder_; }
  FrameWriter& writer() { return writer_; }

  bool open() const { return state_ == State::kOpen; }
  bool in_handshake() const { return state_ == State::kHandshake; }
  uint16_t lane() const { return lane_; }
  uint64_t generation() const { return options_.hello.generation; }
  const PeerHello& peer() const { return peer_; }
  size_t bytes_missing() const { return decoder_.bytes_missing(); }
  uint64_t frames_received() const { return decoder_.frames(); }
  uint64_t frames_sent() const { return writer_.frames(); }
  // Returns how many user messages the peer has read at most. Only its Close frame sets a bound.
  uint64_t read_by_peer() const { return read_by_peer_; }

 private:
  enum class State { kHandshake, kOpen, kClosed };

  CloseReason OnFrameHeader(const FrameHeader& header) override;
  CloseReason OnFrame(const FrameHeader& header, std::string_view body) override;
  CloseReason OnCompressedFrame(FrameType type, std::string_view body);
  CloseReason OnData(FrameType type, std::string_view body);
  CloseReason OnHello(std::string_view body);
  CloseReason OnPing(std::string_view body);
  CloseReason OnPong(std::string_view body);
  CloseReason OnCloseFrame(std::string_view body);
  void SendHello();
  template <typename Body>
  void SendControl(FrameType type, const Body& body);
  void TickOpen(Time now, Duration rest);
  void KeepAlive(Time now, Duration rest);
  void SendPing();
  void SendPong(uint64_t token);

  ConnectionOptions options_;
  ConnectionActions& actions_;
  State state_ = State::kHandshake;
  uint16_t lane_;
  bool hello_sent_ = false;
  bool hello_received_ = false;
  PeerHello peer_;
  uint64_t read_by_peer_ = UINT64_MAX;
  FrameDecoder decoder_;
  BatchDecoder batches_;
  FrameWriter writer_;
  BatchEncoder encoder_;

  Time now_;
  const Time began_;
  Time last_tick_;
  Time last_heard_;
  Time last_spoke_;  // when a tick last saw that frames had been sent
  uint64_t frames_spoken_ = 0;
  uint64_t frames_answered_ = 0;  // pongs, and all that were sent before the peer was last heard
  Time rested_until_ = Time::min();
  bool ping_outstanding_ = false;
  uint64_t ping_token_ = 0;
  uint64_t barrier_ = 0;         // the token of the awaited Pong
  uint64_t frames_at_tick_ = 0;  // the decoder's frame count at the last tick
  Time frame_began_ = kNever;    // when a tick first saw the frame in progress
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_CONNECTION_H_
