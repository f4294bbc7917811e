// A node's connections to all its peers. Listens, dials and performs handshakes; keeps connections
// for system messages, user messages and large bodies per peer (the lanes); batches and compresses
// queued messages; limits what a slow receiver is sent; matches replies to requests; and reports
// when a peer's process is gone.
//
//   auto network = Network::Start(options, transport, executor, clock, random, &handler).value();
//   network->Tell(peer, message);
//   network->Ask(peer, message, [](UserReply reply) { Print(reply); });
//
// Tell, Ask, SendSystem and CallSystem are thread-safe, never block, and may be called from any
// worker. They queue messages, which the executor sends with one write per lane. All other methods
// and every callback run on the executor.

#ifndef QUERN_REMOTING_NETWORK_H_
#define QUERN_REMOTING_NETWORK_H_

#include <array>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/functional/any_invocable.h>

#include "quern/remoting/security.h"
#include "quern/remoting/transport.h"
#include "quern/remoting/unsure_messages.h"
#include "quern/remoting/wire_options.h"
#include "quern/runtime/credit.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/random.h"

namespace quern::remoting {

class Links;
class Outbox;

// 128 random bits, newly chosen whenever a process starts.
using ProcessId = std::array<uint8_t, 16>;

enum class NodeRole : uint8_t { kNode, kClient };

// The identity that a process announces in the handshake.
struct NodeIdentity {
  std::string cluster_id;
  std::string datacenter;  // empty outside a multi-datacenter system
  std::string node_id;
  ProcessId process_id{};
  uint64_t incarnation = 0;  // view version of the join; 0 while not a member
  NodeRole role = NodeRole::kNode;
  // The address that others dial. If it is empty, Network::Start fills it in; a port 0 in it stands
  // for the port on which the node listens.
  std::string advertised_address;
  // The role that a client has proved with its key or certificate, set by the receiver. Empty for
  // nodes, and without keys and certificates.
  std::string client_role{};
};

// The address of a peer and the process that is expected there. A process id of all zeros accepts
// any process.
struct PeerAddress {
  std::string address;  // "127.0.0.1:40123"
  ProcessId process_id{};

  auto operator<=>(const PeerAddress&) const = default;
};

// Prints "127.0.0.1:40123#0a1b2c3d", with the beginning of the process id.
std::ostream& operator<<(std::ostream& out, const PeerAddress& peer);

// A user message between nodes. The target is a grain, or an actor given by its path.
struct UserMessage {
  GrainId grain{};  // empty kind: the target is actor_path
  std::string actor_path{};
  std::string type_name{};
  std::string body{};
  Time deadline = kNever;  // sent as remaining time
  SenderStamp sender{};
  Epoch target_epoch{};  // zero: any activation
  std::vector<std::string> call_chain{};
  Headers headers{};
  // Names an ask for Network::CancelAsk(). Unique among the asks of this process; 0: none.
  uint64_t number = 0;
  // Set in a received ask, until OnUserMessage() returns: an asker that is stored here gives up if
  // the peer cancels the ask.
  std::weak_ptr<RemoteAsker>* asker = nullptr;
  // A sender sets it to RemoteMessage::layouts(), which a connection sends once. It must outlive the
  // Network.
  const std::string* layouts = nullptr;
  // A received message has those of its sender here, until OnUserMessage() returns.
  std::string_view peer_layouts{};
};

// The answer to a user message.
struct UserReply {
  Status status{};
  // False: the status was set by this node, not by the peer. UNAVAILABLE then means guaranteed not
  // sent, and DEADLINE_EXCEEDED means outcome unknown.
  bool from_peer = false;
  std::string body{};
  SenderStamp sender{};
};

// The right to answer one ask of a peer. If it is destroyed unused, the asker gets ABORTED. It has
// one owner, on any thread, and may outlive its Network.
class Replier {
 public:
  Replier() = default;  // of a tell
  Replier(std::shared_ptr<Outbox> outbox, uint64_t channel, uint64_t request_id)
      : outbox_(std::move(outbox)), channel_(channel), request_id_(request_id) {}
  Replier(Replier&&) noexcept = default;
  Replier& operator=(Replier other) noexcept;
  ~Replier() {
    if (outbox_ != nullptr) Abort();
  }

  explicit operator bool() const { return outbox_ != nullptr; }

  // Sends the reply. A large body is moved out of it. No effect if this object is empty.
  void Send(UserReply& reply) &&;

 private:
  void Abort();

  std::shared_ptr<Outbox> outbox_;
  uint64_t channel_ = 0;
  uint64_t request_id_ = 0;
};

// A protobuf message of the runtime itself, with its full type name.
struct SystemBody {
  std::string type{};
  std::string bytes{};
};

// Why a connection or handshake was refused or closed. Counted by reason, and sent to the peer in a
// Close frame.
enum class CloseReason : uint32_t {
  kNone = 0,
  kBadMagic = 1,
  kVersion = 2,
  kClusterId = 3,
  kHandshakeTooLarge = 4,
  kHandshakeTimeout = 5,
  kFrameTooLarge = 6,
  kMalformedFrame = 7,
  kUnexpectedFrame = 8,
  kSelfConnection = 9,
  kWrongProcess = 10,  // the address belongs to another process than expected
  kRemoved = 11,       // the peer's incarnation was removed from the view
  kStaleGeneration = 12,
  kShutdown = 13,
  kIdle = 14,
  kLimit = 15,  // a limit of limits.h was reached

  // Refusals of the other side's key or certificate.
  kTlsMismatch = 16,  // one side uses TLS, and the other does not
  kTls = 17,          // the TLS handshake failed for a reason that is not listed here
  kTlsVersion = 18,
  kUnknownKey = 19,
  kNoCertificate = 20,
  kUntrustedCertificate = 21,
  kExpiredCertificate = 22,
  kWrongIdentity = 23,  // it belongs to another cluster, role or node
};

std::string_view CloseReasonName(CloseReason reason);

// The end of a peer's liveness session (its system lane).
struct SessionEnd {
  NodeIdentity peer;
  StreamEnd how = StreamEnd::kFin;
  CloseReason reason = CloseReason::kNone;  // from the peer's Close frame, if there was one
};

// Receives the messages and events of a Network. Callbacks run on the executor. `reply` functions
// are thread-safe and may be called once, at any later time.
class NetworkHandler {
 public:
  using ReplyUser = std::function<void(UserReply)>;
  using ReplySystem = std::function<void(StatusOr<SystemBody>)>;

  virtual ~NetworkHandler() = default;

  // Handles a user message. `reply` is empty for a tell.
  virtual void OnUserMessage(const NodeIdentity& from, UserMessage message, ReplyUser reply) = 0;

  // Handles a user message that is valid during the call, which saves its allocations. The handler
  // may change it, and keeps `credit` until the work is done. The default calls OnUserMessage().
  virtual void OnBorrowedMessage(const NodeIdentity& from, UserMessage& message, Credit credit,
                                 Replier replier);

  // Called when messages that were accepted may have been lost.
  virtual void OnUnsure(const UnsureMessages& /*messages*/) {}

  // Handles a system message. `reply` is empty for a one-way message.
  virtual void OnSystemMessage(const NodeIdentity& from, SystemBody body, ReplySystem reply) = 0;

  // Called when the first system lane to or from the peer's process opens, and when the last one
  // closes.
  virtual void OnSessionUp(const NodeIdentity& peer) = 0;
  virtual void OnSessionDown(const SessionEnd& end) = 0;

  // Called when a frame from the same cluster and datacenter carries a higher view version than the
  // one passed to SetViewVersion().
  virtual void OnHigherViewVersion(const NodeIdentity& from, uint64_t version) = 0;

  // Decides whether a handshake is accepted. Any error refuses it with CloseReason::kRemoved.
  virtual Status AdmitPeer(const NodeIdentity& peer) = 0;
};

// The result of Network::Probe(), which proves the exit of a process (docs/internals/cluster.md).
enum class ProbeResult : uint8_t {
  kRefused,       // no process listens there
  kOtherProcess,  // a handshake completed with another process
  kSameProcess,   // the expected process answers
  kInconclusive,  // timeout, unreachable, or malformed answer
};

struct NetworkStats {
  uint64_t user_messages_sent = 0;
  uint64_t user_messages_received = 0;
  uint64_t user_messages_fenced = 0;  // includes replies; blocked by SetSendingUntil
  uint64_t frames_sent = 0;
  uint64_t frames_received = 0;
  uint64_t bytes_sent = 0;
  uint64_t bytes_received = 0;
  std::map<CloseReason, uint64_t> closed{};  // connections closed or refused, by reason
  uint64_t user_messages_unsure = 0;
  uint64_t bytes_saved = 0;      // by compression; bytes_sent is the size before it
  uint64_t chunks_sent = 0;      // of large bodies
  uint64_t connections = 0;      // at present
  uint64_t bytes_unhandled = 0;  // of received messages, at present
};

class Network {
 public:
  struct Options {
    NodeIdentity identity;
    std::string listen_address = "127.0.0.1:0";  // see asio_io.h; empty: dial only (a client)
    Duration handshake_timeout = std::chrono::seconds(3);
    Duration connect_timeout = std::chrono::seconds(1);
    Duration idle_ping = std::chrono::seconds(2);      // a silent session is pinged after this
    Duration idle_timeout = std::chrono::seconds(10);  // and closed after this
    SecurityOptions security{};
    Logger* logger = nullptr;
    WireOptions wire{};
  };

  // Starts to listen. Fails as Transport::Listen() and WireOptions::Validate(). All references must
  // outlive the Network. Executor only (AsioIo::Run), and so is the destructor.
  static StatusOr<std::unique_ptr<Network>> Start(Options options, Transport& transport,
                                                  Executor& executor, Clock& clock, Random& random,
                                                  NetworkHandler* handler);

  virtual ~Network() = default;

  // Queues a message for the peer. Messages from one sender to one receiver stay in order as long
  // as the lane's connection is not replaced. Thread-safe.
  //   kFull         The receiver, its lane or this node has no credit left (WireOptions).
  //   kUnreachable  The peer was closed by ClosePeer(), the last dial has just failed, or the
  //                 message violates a limit of limits.h.
  virtual TellResult Tell(const PeerAddress& peer, UserMessage message) = 0;

  // Sends a request. `done` runs once, on the executor, with the reply or one of these codes, unless
  // CancelAsk() ends the request before. Thread-safe.
  //   UNAVAILABLE         The message was guaranteed not sent.
  //   DEADLINE_EXCEEDED   The outcome is unknown: no reply came in time, or the connection was
  //                       lost.
  //   RESOURCE_EXHAUSTED  Not sent: there is no credit left.
  //   INVALID_ARGUMENT    Not sent: the message violates a limit of limits.h.
  virtual void Ask(const PeerAddress& peer, UserMessage message,
                   std::function<void(UserReply)> done) = 0;

  // As Tell() and Ask(), without allocations: the caller may fill `message` again, and the reply is
  // valid during the call of `done`. A large body is moved out of the message if that is accepted.
  using OnReply = absl::AnyInvocable<void(UserReply&)>;
  virtual TellResult TellBorrowed(const PeerAddress& peer, UserMessage& message);
  virtual void AskBorrowed(const PeerAddress& peer, UserMessage& message, OnReply done);

  // Returns WireOptions::message_bytes_max. Thread-safe.
  virtual size_t message_bytes_max() const { return WireOptions().message_bytes_max; }

  // Returns the extra connections on which streams are built, or null if there are none.
  virtual Links* links() { return nullptr; }

  // Ends an ask whose reply is no longer wanted: `done` is destroyed without a call. An ask that is
  // still queued is not sent. Otherwise the peer is told, if the request is still under way there.
  // Thread-safe.
  virtual void CancelAsk(uint64_t /*number*/) {}

  // Queues a one-way system message. It may be lost. Thread-safe.
  virtual void SendSystem(const PeerAddress& peer, SystemBody body) = 0;

  // As Ask(), on the system lane. Thread-safe.
  virtual void CallSystem(const PeerAddress& peer, SystemBody body, Duration timeout,
                          std::function<void(StatusOr<SystemBody>)> done) = 0;

  // Keeps a system lane to the peer open (a liveness session): dials, and dials again with backoff.
  // A client also keeps the user lane open, on which the peer can send to it. Executor only.
  virtual void KeepSession(const PeerAddress& peer) = 0;

  // Ends KeepSession() for a process whose life is watched by other means. Its connections stay open.
  // While they are idle, those of all such processes share a few pings per second, so the traffic at
  // rest does not grow with their number. KeepSession() undoes it. Executor only.
  virtual void RelaxSession(const ProcessId& /*process*/) {}

  // Closes all connections of a process that was removed from the view, and refuses it from now on.
  // Calls OnSessionDown() before it returns. Executor only.
  virtual void ClosePeer(const ProcessId& process, CloseReason reason) = 0;

  // Dials the peer once and reports which process answers. Executor only.
  virtual void Probe(const PeerAddress& peer, Duration timeout,
                     std::function<void(ProbeResult)> done) = 0;

  // Sets the view version that every later batch carries. Executor only.
  virtual void SetViewVersion(uint64_t version) = 0;

  // Allows user messages and replies to be sent while clock.Now() < `until`: the end of a lease, or
  // kNever (the default). Afterwards tells return kUnreachable and asks fail with UNAVAILABLE, even
  // if they were queued before. Successful replies are replaced by DEADLINE_EXCEEDED, because the
  // request did run. System messages are not affected. Thread-safe.
  virtual void SetSendingUntil(Time until) = 0;

  // Sets the incarnation that later handshakes announce. Executor only.
  virtual void SetIncarnation(uint64_t incarnation) = 0;

  virtual const NodeIdentity& identity() const = 0;

  // Returns the address on which this node listens. Others dial identity().advertised_address,
  // which is another one behind NAT, or if the node listens on 0.0.0.0. Executor only.
  virtual std::string bound_address() const { return identity().advertised_address; }

  virtual NetworkStats stats() const = 0;

  // Returns true while a peer has not confirmed a user message that was accepted and may still reach
  // it. An orderly stop waits for that. Executor only.
  virtual bool HasUndeliveredMessages() { return false; }

  // Closes all connections (kShutdown) and fails outstanding requests. Idempotent. Executor only.
  virtual void Stop() = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_NETWORK_H_
