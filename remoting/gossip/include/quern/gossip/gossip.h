// A Gossip makes a process a member of a cluster that has no server. Members find each other, know
// which of them are alive, share metadata, and exchange messages (docs/use/gossip/README.md).
//
//   auto gossip = quern::gossip::Gossip::Start({.name = "web-1"}).value();
//   gossip->On<Ping>([](const Ping& ping) { return ping.number + 1; });
//   if (auto joined = gossip->Join({seed}); !joined.ok()) return joined.status();
//   auto replies = gossip->RequestMany<int>(quern::gossip::kAllPeers, Ping{41}).value();
//   for (const auto& [peer, reply] : replies) {
//     std::cout << peer.name << " says " << reply.value_or(0) << "\n";
//   }
//
// Handlers and callbacks run one at a time, on threads of the Gossip. While one of them waits for a
// reply, an event, a member or a stream, the next one runs. They never delay the protocol.
//
// Thread-safe. "Waits" means that a call suspends the handler of an actor, and blocks a plain thread.
// Such calls fail with CANCELLED if the actor is asked to stop. After Leave(), waits for events,
// members and messages fail with CANCELLED, too, and all other calls that can fail with UNAVAILABLE.

#ifndef QUERN_GOSSIP_GOSSIP_H_
#define QUERN_GOSSIP_GOSSIP_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "quern/gossip/events.h"
#include "quern/gossip/filter.h"
#include "quern/gossip/group.h"
#include "quern/gossip/internal/typed_handler.h"
#include "quern/gossip/message.h"
#include "quern/gossip/message_limits.h"
#include "quern/gossip/options.h"
#include "quern/gossip/registration.h"
#include "quern/gossip/replicated_map.h"
#include "quern/remoting/byte_stream.h"
#include "quern/remoting/stream_listener.h"
#include "quern/remoting/stream_options.h"

namespace quern::gossip {

class Extension;
class ExtensionLink;
enum class ExtensionId : uint8_t;
struct GossipParts;

class Gossip {
 public:
  // Listens, and begins to look for the seeds of the options. Waits, but not for peers.
  //   INVALID_ARGUMENT     An option is invalid.
  //   FAILED_PRECONDITION  The address is beyond loopback, without a key or `insecure`.
  //   UNAVAILABLE          The port is taken.
  //   Other codes          A key or a certificate cannot be read.
  static StatusOr<std::unique_ptr<Gossip>> Start(GossipOptions options = {});

  // Starts on an executor and a carrier that exist already. For Quern's own modules and simulations.
  static StatusOr<std::unique_ptr<Gossip>> StartOn(const GossipParts& parts, GossipOptions options);

  // Runs a protocol of one of Quern's own modules on this member (internal/extension.h), in place of
  // the one that has the same id. Never waits.
  std::shared_ptr<ExtensionLink> Extend(ExtensionId id, std::shared_ptr<Extension> extension);

  // Calls Leave(). Destroying a Gossip in one of its handlers is a bug and terminates the program.
  ~Gossip();
  Gossip(const Gossip&) = delete;
  Gossip& operator=(const Gossip&) = delete;

  // ---- Joining and leaving. All of these wait, except Rediscover().

  // Joins the cluster of these seeds (DiscoveryOptions::seeds has their forms), and returns how many
  // were reached. Seeds that cannot be reached are tried again for as long as the member runs.
  // The member's own address is skipped, so all members can have one list. If the seeds stand for no
  // other address, the result is 0, and the member is a cluster of one that others can join. If they
  // do, the first member to start gets UNAVAILABLE, and may continue: it joins them when they run.
  // On return, this member and the seeds that it has joined list each other; others follow later.
  //   INVALID_ARGUMENT     The list is empty, or a seed is malformed.
  //   UNAVAILABLE          No other seed was reached, or none has this cluster's name and key. The
  //                        message has the reasons.
  //   NOT_FOUND            No seed's name has an address.
  //   DEADLINE_EXCEEDED    The lookups of all seeds have timed out.
  //   FAILED_PRECONDITION  A version, name, id or address is refused. The message says why.
  StatusOr<size_t> Join(std::vector<std::string> seeds);

  // Looks for seeds now, and not only in the next round of discovery.
  void Rediscover();

  // Delivers what was sent, announces that this member leaves, handles what has arrived, and stops
  // it for good. Handlers that have begun are waited for, unless one of them is the caller. Idempotent.
  // The `left` event includes the latest 512 bytes of metadata changes. A peer that lacks more
  // keeps its older copy, because a leave waits for no fetch. Erasing a key counts as a change of
  // all keys.
  //   DEADLINE_EXCEEDED  No peer has acknowledged it within Timing::leave_timeout, or the last
  //                      messages were not confirmed or handled in that time.
  Status Leave();

  // Stops as Leave() does, but without a word, so peers see a failure. It is meant for tests.
  void Halt();

  // Makes this member and a live peer drop each other, until one of them joins the other again.
  //   NOT_FOUND  There is no such live peer.
  Status Disconnect(const MemberId& id);

  // Tells all members that a failed member will not return, so that they stop contacting it.
  //   NOT_FOUND            There is no such member.
  //   FAILED_PRECONDITION  It is live.
  Status Forget(const MemberId& id);

  // Replaces the timing of the running member. Fails as Timing::Validate().
  Status Reconfigure(const Timing& timing);

  // ---- Members, in the order of their ids. "Live" is alive or suspect. None of these waits.

  Member self() const;
  std::vector<Member> Members(const Filter& filter = {}) const;     // live, this one included
  std::vector<Member> Peers(const Filter& filter = {}) const;       // live, without this one
  std::vector<Member> AllMembers(const Filter& filter = {}) const;  // also failed ones, and left
  std::optional<Member> Find(const MemberId& id) const;             // in any state
  size_t size() const;                                              // of Members()

  Subscription Subscribe() const;
  // Calls `callback` with the events of a subscription, in order, also if it waits.
  Registration OnEvent(std::function<void(const Event&)> callback) const;

  // Returns a group whose values are T(), or what `make` returns.
  template <typename T = std::monostate>
  Group<T> MakeGroup(Filter filter, std::function<T(const Member&)> make = {}) const {
    return Group<T>(
        MakeGroupBase(std::move(filter), [make = std::move(make)](const Member& member) {
          return std::make_shared<T>(make ? make(member) : T());
        }));
  }

  // ---- Quorum. All counts include this member: 2 of 3 are a quorum, so one peer is enough. A quorum
  // is this member's view, which lags behind failures; it cannot decide which member owns something.
  // A member that hears no peer for 2 s (suspicion_factor probe intervals) counts only itself.

  size_t quorum_size() const;  // expected_members / 2 + 1
  bool HasQuorum() const;
  bool HasAll() const;  // expected_members are live
  void SetExpectedMembers(size_t count);

  // These wait, and fail with DEADLINE_EXCEEDED.
  Status WaitForQuorum(Duration timeout = Duration::max()) const;
  Status WaitForAll(Duration timeout = Duration::max()) const;
  Status WaitForMembers(size_t count, Duration timeout = Duration::max(),
                        const Filter& filter = {}) const;

  // ---- The metadata of this member. These wait for the I/O thread, and not for peers.

  // Sets a key, and fails as Metadata::Set(). Changes within Timing::metadata_delay travel together.
  // Keys that begin with "quern.ch/" or "quern.to/" are reserved, and fail with INVALID_ARGUMENT.
  Status SetMetadata(std::string key, MetadataValue value);
  Status EraseMetadata(std::string key);
  Status FlushMetadata();  // sends the changes now

  // ---- Sending. These wait only with CallOptions::require_quorum. They fail with:
  //   NOT_FOUND           There is no such member.
  //   UNAVAILABLE         It has failed or left, or there is no quorum.
  //   INVALID_ARGUMENT    The message is too large, or nested too deeply.
  //   RESOURCE_EXHAUSTED  Too much is queued for a recipient, or waits for its handlers; back off.

  // Queues a message for one member. Messages and requests to one member arrive in order. They are
  // lost only if the connection fails, or if the recipient ends first.
  Status Send(const MemberId& to, const Payload& message, const CallOptions& options = {});

  // As Send() to each recipient. The failure of one does not affect the others.
  StatusOr<std::vector<PeerOutcome<void>>> SendToMany(const Recipients& to, const Payload& message,
                                                      const CallOptions& options = {});

  // Queues a message for all peers. Members pass it on and repair losses, so each gets it once, and
  // in the order of this member's broadcasts.
  Status Broadcast(const Payload& message, const CallOptions& options = {});

  // ---- Requests. R is the type of the reply; void only confirms that the handler has run.

  // Sends a request and waits for the reply. Fails as Send(), with the handler's error, or with:
  //   NOT_FOUND          The member has no handler for this type.
  //   UNAVAILABLE        It cannot be reached; the request is guaranteed not to have run.
  //   ABORTED            It was lost before it replied. This does not wait for the timeout.
  //   DEADLINE_EXCEEDED  It has not replied in time.
  //   UNKNOWN            The handler has thrown an exception.
  template <typename R = void>
  Outcome<R> Request(const MemberId& to, const Payload& request, const CallOptions& options = {}) {
    auto replies = Gather({to}, request, {options.timeout, options.require_quorum});
    if (!replies.ok()) return replies.status();
    return typed::Decode<R>(replies->front().outcome);
  }

  // As Request() to all recipients at once. Waits until each has an outcome, or until
  // CallOptions::enough have replied; the others then have CANCELLED. It fails as a whole only if
  // nothing was sent.
  template <typename R = void>
  StatusOr<std::vector<PeerOutcome<R>>> RequestMany(const Recipients& to, const Payload& request,
                                                    const CallOptions& options = {}) {
    auto replies = Gather(to, request, options);
    if (!replies.ok()) return replies.status();
    std::vector<PeerOutcome<R>> decoded;
    for (auto& [member, reply] : *replies) {
      decoded.push_back({std::move(member), typed::Decode<R>(reply)});
    }
    return decoded;
  }

  // ---- Receiving. A message goes to the handler of its type, else to the catch-all handler, else to
  // the inbox. Variables that a handler uses must exist until Leave().

  // Sets or replaces the handler of messages, broadcasts and requests of type M. It is one of:
  //   R (M)
  //   R (M, const Member& from)
  //   void (M, const Message& message)  which answers through `message`, now or later
  // R is the reply: void, a value, a Status or a StatusOr.
  template <HasCodec M, typed::Handler<M> F>
  void On(F handler) {
    SetHandler(Payload::TypeOf<M>(), typed::Store<M>(std::move(handler)));
  }
  template <HasCodec M>
  void RemoveHandler() {
    SetHandler(Payload::TypeOf<M>(), nullptr);
  }

  // Sets the catch-all handler, or removes it with null.
  void OnOther(std::function<void(const Message&)> handler);

  // Returns the oldest message of the inbox. Waits.
  //   FAILED_PRECONDITION  GossipOptions::inbox is off.
  //   DEADLINE_EXCEEDED    None has come within `timeout`.
  StatusOr<Message> Receive(Duration timeout = Duration::max());

  // ---- Duplex streams of bytes (docs/use/streams.md). They fail as in remoting::Streams.

  StatusOr<remoting::StreamListener> ListenForStreams(std::string_view name,
                                                      const remoting::StreamOptions& options = {});
  StatusOr<remoting::ByteStream> OpenStream(const MemberId& to, std::string_view name,
                                            const remoting::StreamOptions& options = {});

  // ---- Replication

  // Opens this member's copy of a map, which fills from its peers. Never waits.
  //   INVALID_ARGUMENT  The name or an option is invalid.
  //   ALREADY_EXISTS    The map is open already.
  template <typename V = std::string>
  StatusOr<ReplicatedMap<V>> OpenMap(std::string_view name, const MapOptions& options = {}) {
    StatusOr<ReplicatedMapBase> map = OpenMapBase(name, options);
    if (!map.ok()) return map.status();
    return ReplicatedMap<V>(*std::move(map));
  }

  // For epidemic protocols of the program's own. Calls `callback` again and again, `interval` after
  // the end of the previous call. The first pause is random, so that members do not tick together.
  Registration OnTick(Duration interval, std::function<void()> callback) const;
  // Returns how many peers a rumor should go to: log2(size()) rounded up, at least 3 if there are.
  size_t fan_out() const;
  std::vector<Member> RandomPeers(size_t count, const Filter& filter = {}) const;

  // ---- Diagnostics

  std::string address() const { return self().address; }  // for the Join() of others
  bool secure() const;                                    // its traffic is encrypted
  Timing timing() const;
  StatusOr<GossipStats> Stats() const;  // waits for the I/O thread

 private:
  struct State;

  explicit Gossip(std::unique_ptr<State> state);
  GroupBase MakeGroupBase(Filter filter, GroupBase::MakeValue make) const;
  StatusOr<ReplicatedMapBase> OpenMapBase(std::string_view name, const MapOptions& options);
  void SetHandler(std::string_view type, typed::Stored handler);
  StatusOr<std::vector<PeerOutcome<Payload>>> Gather(const Recipients& to, const Payload& request,
                                                     const CallOptions& options);

  const std::unique_ptr<State> state_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_GOSSIP_H_
