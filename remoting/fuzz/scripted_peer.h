// One connection that a test or a fuzz target drives by hand, so that it can break any rule. It
// records what the node at the other end sends.
//
//   ScriptedPeer peer(local, transport, node_address, {.lane = kUserLane, .generation = 1});
//   time.RunFor(1ms);   // the handshake
//   SendChunk(chunk, /*compress=*/false, peer.connection().writer());
//
// Single-threaded. `local` and `transport` must outlive it.

#ifndef QUERN_REMOTING_FUZZ_SCRIPTED_PEER_H_
#define QUERN_REMOTING_FUZZ_SCRIPTED_PEER_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "connection/connection.h"
#include "quern/remoting/transport.h"

namespace quern::remoting {

class ScriptedPeer final : private StreamEvents, private ConnectionActions {
 public:
  struct Message {
    Arrival arrival;
    size_t body_bytes = 0;
  };

  ScriptedPeer(const LocalNode& local, Transport& transport, const std::string& address,
               const OwnHello& hello)
      : connection_({.local = &local, .dialler = true, .hello = hello}, *this, Time()) {
    transport.Connect(address, std::chrono::seconds(1), this,
                      [this](StatusOr<std::unique_ptr<Stream>> stream) {
                        stream_ = std::move(stream).value();
                        connection_.Start();
                      });
  }

  Connection& connection() { return connection_; }

  // Sends a tell, or an ask if it has a request id. With a transfer, its body has come in chunks.
  void SendMessage(uint64_t request_id, uint64_t transfer) {
    const EnvelopeFields fields(UserMessage{.grain = GrainId("box", "k")});
    const EncodedMessage message{.type_name = "test.Letter",
                                 .fields = fields.bytes(),
                                 .request_id = request_id,
                                 .flow = 1,
                                 .transfer = transfer};
    connection_.encoder().AddUser(message, Time()).IgnoreError();
    connection_.Flush();
  }

  std::vector<Message> messages;
  CloseReason closed = CloseReason::kNone;  // as the node has said

 private:
  // StreamEvents
  void OnBytes(std::string_view bytes) override { connection_.OnBytes(bytes, Time()); }
  void OnWritable() override {}
  void OnEnd(StreamEnd) override { connection_.Abandon(); }

  // ConnectionActions
  void Send(std::span<const std::string_view> parts, bool) override {
    stream_->WriteGathered(parts);
  }
  CloseReason OnFrame(FrameType, std::string_view) override { return CloseReason::kNone; }
  CloseReason Admit(PeerHello&) override { return CloseReason::kNone; }
  void OnOpen(const PeerHello&) override {}
  void OnClosed(CloseReason reason, bool) override { closed = reason; }
  void OnBatch(uint64_t) override {}
  CloseReason OnForward() override { return CloseReason::kNone; }
  bool OnUser(const Arrival& arrival, UserMessage& message, const Status&) override {
    messages.push_back({arrival, message.body.size()});
    return true;
  }
  bool OnCancel(uint64_t) override { return true; }
  bool OnReply(const Arrival&, UserReply&) override { return true; }
  bool OnSystem(uint64_t, SystemBody, Time) override { return true; }
  bool OnSystemReply(uint64_t, StatusOr<SystemBody>) override { return true; }

  std::unique_ptr<Stream> stream_;
  Connection connection_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_FUZZ_SCRIPTED_PEER_H_
