// The interface between the runtime, which has no network, and a network layer, which carries
// messages to other nodes. `cluster` installs a MessageRouter into a System; without one, a System
// routes to itself. Users never include this header.
//
//   outbound  Ref -> MessageRouter::RouteGrain() -> RemoteMessage::Encode() -> peer
//             -> RemoteMessage::Complete()
//   inbound   peer -> NetworkPort::Decode() -> NetworkPort::DeliverToGrain() -> on_reply -> peer
//
//   quern::InboundMessage inbound;
//   inbound.kind = "cart";
//   inbound.type_name = "shop.Add";
//   inbound.body = bytes;
//   inbound.on_reply = [this](quern::EncodedReply reply) { SendBack(reply.status, reply.body); };
//   quern::StatusOr<quern::RemoteMessage> message = port.Decode(std::move(inbound));
//   if (message.ok()) port.DeliverToGrain(id, std::nullopt, *message);
//
// Everything here is type-erased: the message, its codec and its reply are reached through
// RemoteMessage.

#ifndef QUERN_RUNTIME_NETWORK_PORT_H_
#define QUERN_RUNTIME_NETWORK_PORT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/grain_info.h"
#include "quern/runtime/headers.h"
#include "quern/runtime/remote_actor.h"
#include "quern/runtime/status.h"
#include "quern/runtime/tell_result.h"

namespace quern {

namespace internal {
class Envelope;
}

// The sender of a message: for a grain its identity and the epoch of the sending activation, else
// the actor's id in its process.
struct SenderStamp {
  GrainId grain;  // kind empty: not a grain
  Epoch epoch;
  uint64_t actor_id = 0;  // 0: a plain thread
};

// A message on its way, with the right to answer it once. Move-only. If it is destroyed, an
// unanswered ask is answered ABORTED, and a tell becomes a dead letter. Owner only.
class RemoteMessage {
 public:
  explicit RemoteMessage(internal::Envelope* owned) : envelope_(owned) {}
  RemoteMessage(RemoteMessage&& other) noexcept
      : envelope_(std::exchange(other.envelope_, nullptr)) {}
  RemoteMessage& operator=(RemoteMessage&& other) noexcept;
  ~RemoteMessage();

  // Returns the name of the message's type on the wire (Codec<M>::kName).
  std::string_view type_name() const;

  // Returns the kind of the target grain, or the kind by which the node of the target actor decodes
  // the message (InboundMessage::kind).
  std::string_view kind() const;

  // Returns false for a tell.
  bool expects_reply() const;

  // Returns the deadline; kNever if there is none.
  Time deadline() const;

  const SenderStamp& sender() const;

  // Returns the paths of the askers that wait for this message, the first asker first, with
  // "(reentrant) " before one that may be asked during its wait. Empty for a tell.
  const std::vector<std::string>& call_chain() const;

  // Assigns call_chain() to `paths`, and reuses the memory of its strings.
  void CopyCallChain(std::vector<std::string>* paths) const;

  const Headers& headers() const;

  // Returns the number by which MessageRouter::OnAskGivenUp() names this ask. Call it before the
  // message is sent, and only for an ask.
  uint64_t ask_number() const;

  // Returns true for an ask whose asker no longer waits. It need not be sent.
  bool given_up() const;

  // Returns the layouts of the message and its reply, for InboundMessage::layouts. The string lives as
  // long as the process, and is the same for all messages of the type. Null if they have none.
  const std::string* layouts() const;

  // Appends the encoded message.
  void Encode(std::string* out) const;

  // Answers an ask with an encoded reply; drops a tell. The asker gets DATA_LOSS if the bytes do
  // not parse, and ABORTED (stale_epoch) if `from` has a lower epoch than the highest one seen of
  // that grain.
  void Complete(std::string_view encoded_reply, const SenderStamp& from) &&;

  // Answers an ask with `status`, which is not OK. Makes a tell a dead letter with that reason.
  void Fail(Status status) &&;

  // The envelope, for the runtime itself.
  internal::Envelope* release() && { return std::exchange(envelope_, nullptr); }
  internal::Envelope* get() const { return envelope_; }

 private:
  internal::Envelope* envelope_;
};

// An answer to an inbound ask, on its way back to the peer.
struct EncodedReply {
  Status status;  // not OK: body is empty
  std::string body;
  SenderStamp sender;  // the activation that answered
};

// The asker of an ask that came from a peer, as the handler sees it. Thread-safe.
class RemoteAsker {
 public:
  virtual ~RemoteAsker() = default;

  // Gives up the ask, as a local asker does: a handler that has not begun does not run, the stop
  // token of one that runs fires, and there is no reply. No effect if it was answered.
  virtual void GiveUp() = 0;
};

// A message that was received from a peer.
struct InboundMessage {
  std::string_view kind;  // of the grain or actor that it is for
  std::string_view type_name;
  std::string_view body;
  Time deadline = kNever;
  SenderStamp sender;
  std::vector<std::string> call_chain;
  // Called once, on any thread, when the ask is answered. Empty for a tell.
  std::function<void(EncodedReply)> on_reply;
  Headers headers;
  // If set, Decode() stores the asker of an ask here. It expires when the ask is answered, and must
  // not be used after the System has ended.
  std::weak_ptr<RemoteAsker>* asker = nullptr;
  // The sender's RemoteMessage::layouts(). Without them, fields are matched by position.
  std::string_view layouts = {};
};

struct ActivationInfo {
  GrainId id;
  Epoch epoch;
  ActivationState state = ActivationState::kActivating;
};

// The result of NetworkPort::DeliverToGrain().
struct GrainDelivery {
  enum class Outcome {
    kAccepted,  // in the activation's mailbox
    kNotHere,   // no activation, or one that is deactivating; the message is untouched
    kStale,     // the activation here has another epoch than expected; the message is untouched
    kRefused,   // full, fenced, stopped, or a cycle: the message was answered RESOURCE_EXHAUSTED,
                // UNAVAILABLE or FAILED_PRECONDITION (ask_cycle)
  };
  Outcome outcome;
  Epoch epoch;                              // of the activation here, or of the last one
  TellResult told = TellResult::kAccepted;  // what Tell() should return, if the message was taken
};

// Says whether later messages may bypass the MessageRouter.
enum class DirectDelivery : uint8_t {
  kNotAllowed,
  // Messages that actors of this System send through the same Ref go straight to that activation,
  // until RevokeDirect(), the activation's end, the end of the lease (SetServingUntil) or another
  // SetRouter(). A hint, which may be ignored.
  kAllowed,
};

// Routes the messages of a System's grain refs and remote refs. Thread-safe. Never blocks, never
// suspends.
class MessageRouter : public ActorRouter {
 public:
  virtual TellResult RouteGrain(const GrainId& target, RemoteMessage message) = 0;

  // `address` is opaque to the runtime: it comes from a spawn through this MessageRouter.
  virtual TellResult RouteActor(const std::string& address, RemoteMessage message) = 0;

  // Spawns an actor of `kind` in datacenter `where` ("": here) and calls `done` with its address.
  virtual void Spawn(std::string_view where, std::string_view kind, std::string_view name,
                     std::string encoded_arguments, Duration timeout,
                     std::function<void(StatusOr<std::string>)> done) = 0;

  // Notifies the router that an activation here has ended, which had this epoch.
  virtual void OnDeactivated(const GrainId& id, const Epoch& epoch) = 0;

  // Notifies the router that the asker of an ask has given up before its deadline. `number` is the
  // ask_number() of the message, which may have been answered meanwhile.
  virtual void OnAskGivenUp(uint64_t /*number*/) {}

  // Spawns an actor as Spawn() does, also on a chosen node and with options. The default calls
  // Spawn().
  virtual void SpawnActor(const ActorSpawn& spawn, Duration timeout,
                          std::function<void(StatusOr<std::string>)> done) {
    if (!spawn.node.empty() || !spawn.role.empty()) return done(Unsupported());
    Spawn(spawn.datacenter, spawn.kind, spawn.name, spawn.arguments, timeout, std::move(done));
  }
};

// The functions that a System offers to a network layer. Thread-safe. Nothing here blocks or
// suspends. Callbacks are called on any thread.
class NetworkPort : public ActorPort {
 public:
  // Installs a router, which must outlive the System's last turn or be removed with nullptr first.
  virtual void SetRouter(MessageRouter* router) = 0;

  // Returns the kinds of all hosted grains and actors.
  virtual std::vector<std::string> HostedKinds() const = 0;
  virtual bool Hosts(std::string_view kind) const = 0;

  // Decodes a message from a peer.
  //   NOT_FOUND  The kind is not hosted here, or has no such message.
  //   DATA_LOSS  The body does not parse.
  //   ABORTED    The sender is a stale activation (reason stale_epoch).
  virtual StatusOr<RemoteMessage> Decode(InboundMessage inbound) = 0;

  // Starts an activation under `epoch` unless there is one, runs OnActivate, then calls `done` with
  // the activation that is there now. Other errors are those of the activation
  // (activation_outcome.h).
  //   NOT_FOUND    The kind is not hosted here.
  //   UNAVAILABLE  The system is fenced or stopping.
  //   ABORTED      An activation with this epoch or a higher one has been here (reason
  //                stale_epoch).
  virtual void Activate(const GrainId& id, const Epoch& epoch,
                        std::function<void(StatusOr<ActivationInfo>)> done) = 0;

  // Delivers a message to a grain that is active here; if `expected` is set, only to the activation
  // with this epoch. Takes `message` unless the outcome says that it is untouched.
  virtual GrainDelivery DeliverToGrain(const GrainId& id, const std::optional<Epoch>& expected,
                                       RemoteMessage& message,
                                       DirectDelivery direct = DirectDelivery::kNotAllowed) = 0;

  // Returns true if the grain is active here, and has reached its mailbox_capacity.
  virtual bool IsFull(const GrainId& /*id*/) { return false; }

  // Ends every bypass to that grain: messages that are sent after this has returned come to the
  // MessageRouter again. A MessageRouter calls it when it queues a message for the grain, or learns
  // that the grain is elsewhere, under the lock under which it allows the bypass. Otherwise later
  // messages would overtake earlier ones.
  virtual void RevokeDirect(const GrainId& id) = 0;

  // Ends an activation. Its queued messages are routed again. OnDeactivated follows when it has
  // ended.
  virtual void Deactivate(const GrainId& id, Status why) = 0;

  virtual std::vector<ActivationInfo> Activations() const = 0;

  // Delivers a message to an actor by its path, or by LocalActor::ToString(). If there is none, an
  // ask is answered NOT_FOUND; if the actor with that id has stopped, or the system is stopping,
  // UNAVAILABLE.
  virtual TellResult DeliverToActor(std::string_view path, RemoteMessage message) = 0;

  // Spawns an actor of a hosted kind from encoded arguments, and calls `done` with its path.
  virtual void SpawnHosted(std::string_view kind, std::string_view name,
                           std::string encoded_arguments,
                           std::function<void(StatusOr<std::string>)> done) = 0;
  // Lets grain turns start only while clock.Now() < `until`. kNever: without a lease. Time::min()
  // fences the grains at once: no new turns begin, and queued messages are answered UNAVAILABLE.
  // Activations remain until they are deactivated.
  virtual void SetServingUntil(Time until) = 0;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_NETWORK_PORT_H_
