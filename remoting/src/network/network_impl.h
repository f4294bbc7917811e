// The implementation of Network, and the entry point to remoting/src. It only connects its parts,
// each of which owns its data:
//
//   NetworkImpl
//     Outbox                messages that other threads have queued since the last wake-up
//     PendingRequests       our asks and calls that await a reply
//     Peers
//       PeerQueue           one address, with the messages that wait for it
//         LaneQueue         those of one user lane
//       Process             one peer process; refers to its channels and queues
//     Channels
//       Channel             one TCP connection
//         Stream            its bytes: a socket, or a simulation
//         Connection        its protocol, as a state machine without I/O
//         LaneSender        on a user lane: its window, and messages that wait for their large body
//         LaneReceiver      on a user lane: credits, large bodies, asks that await a reply
//       LaneSet             the channels of user lanes that stay on the executor
//         CreditReports     when they report their credits
//       LargeLanes          connections for the chunks of large bodies
//       LinkTable           connections for streams
//     LentSets              further LaneSets, which workers run, each with its Outbox and its asks
//     Probes                dials that only find out which process answers
//     SecureTransport       keys and certificates, between the streams and the sockets
//
// A lane is a class of traffic to one peer; each channel carries one of them. A session is the time
// during which a process has an open channel on the system lane: its end means that the peer may be
// gone.
//
// Other threads only reach the outboxes and the lent sets; everything else runs on the executor.

#ifndef QUERN_REMOTING_SRC_NETWORK_NETWORK_IMPL_H_
#define QUERN_REMOTING_SRC_NETWORK_NETWORK_IMPL_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "network/channels.h"
#include "network/network_context.h"
#include "network/peers.h"
#include "network/probes.h"
#include "network/send_pacer.h"
#include "quern/remoting/network.h"
#include "quern/runtime/check.h"

namespace quern::remoting {

class NetworkImpl final : public Network {
 public:
  NetworkImpl(const Options& options, Transport& transport, Executor& executor, Clock& clock,
              Random& random, NetworkHandler* handler);
  ~NetworkImpl() override;

  // Encrypts all connections, and authenticates the peers. Call it before Listen(). Fails as
  // NewSecureTransport().
  Status Secure(const Options& options);

  // Listens on `address`; does nothing if it is empty.
  Status Listen(const std::string& address);

  TellResult Tell(const PeerAddress& peer, UserMessage message) override {
    return TellBorrowed(peer, message);
  }
  void Ask(const PeerAddress& peer, UserMessage message,
           std::function<void(UserReply)> done) override;
  TellResult TellBorrowed(const PeerAddress& peer, UserMessage& message) override;
  void AskBorrowed(const PeerAddress& peer, UserMessage& message, OnReply done) override {
    Request(peer, message, std::move(done), /*direct=*/false);
  }
  size_t message_bytes_max() const override { return env_.wire.message_bytes_max; }
  Links* links() override { return &channels_.links(); }
  bool HasUndeliveredMessages() override;
  void CancelAsk(uint64_t number) override { env_.outbox->Cancel(number); }
  void SendSystem(const PeerAddress& peer, SystemBody body) override;
  void CallSystem(const PeerAddress& peer, SystemBody body, Duration timeout,
                  std::function<void(StatusOr<SystemBody>)> done) override;
  void KeepSession(const PeerAddress& peer) override;
  void RelaxSession(const ProcessId& process) override { channels_.RelaxSession(process); }
  void ClosePeer(const ProcessId& process, CloseReason reason) override;
  void Probe(const PeerAddress& peer, Duration timeout,
             std::function<void(ProbeResult)> done) override {
    probes_.Start(peer, timeout, std::move(done));
  }
  void SetViewVersion(uint64_t version) override;
  void SetIncarnation(uint64_t incarnation) override {
    QUERN_DCHECK(env_.executor.IsCallerSerialized());
    env_.local.identity.incarnation = incarnation;
  }
  void SetSendingUntil(Time until) override { env_.fence->SetEnd(until); }
  const NodeIdentity& identity() const override { return env_.local.identity; }
  std::string bound_address() const override { return bound_address_; }
  NetworkStats stats() const override;
  void Stop() override;
  void EndRequests();                // internal/end_requests.h
  uint64_t CountUndeliveredTells();  // the same
  void ObserveLaneLosses(OnLaneLost on_lost) { channels_.ObserveLaneLosses(std::move(on_lost)); }

  // These implement internal/worker_lanes.h.
  Status LendLanes(size_t readers, LaneHandler* handler);
  void Request(const PeerAddress& peer, UserMessage& message, OnReply done, bool direct);
  LentSets& lent() { return lent_; }
  size_t user_lanes() const { return static_cast<size_t>(env_.wire.user_lanes); }

 private:
  Outbox::Push EncodeAndPush(const PeerAddress& peer, UserMessage& message, SentRun* run,
                             OnReply* done, bool direct);
  Outbox::Push Push(const PeerAddress& peer, UserMessage& message, const PreparedFields& fields,
                    OnReply* done, bool direct);
  void Drain();
  void DrainAll();
  void Flush(Outbox::Entry* entry);
  void EndAllRequests();

  NetworkContext env_;
  std::unique_ptr<Transport> secure_;  // null without keys and certificates
  LentSets lent_{env_};
  Peers peers_;
  Channels channels_;
  Probes probes_;
  SendPacer pacer_{env_, [this] { Drain(); }};
  Outbox::Taken taken_;  // kept for its memory
  std::unique_ptr<Listener> listener_;
  std::string bound_address_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_NETWORK_IMPL_H_
