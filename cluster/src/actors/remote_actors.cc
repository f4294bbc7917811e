#include "actors/remote_actors.h"

#include <string>
#include <utility>
#include <vector>

#include "calls/process_marks.h"

namespace quern::cluster {
namespace {

// How long an order to watch or a report of an end waits for its answer before it is repeated.
constexpr Duration kAnswerTimeout = std::chrono::seconds(5);

// A client and a node that have been without a connection for kLostAfter take each other's actors
// for lost. Each side notices the end of a connection at another time, but at most 10 s later
// (Network::Options::idle_timeout). Its own watches are forgotten only after that, so that it never
// waits for a report that is not sent any more.
constexpr Duration kLostAfter = std::chrono::seconds(10);
constexpr Duration kForgottenAfter = std::chrono::seconds(30);

}  // namespace

RemoteActors::RemoteActors(NodeContext& context)
    : context_(context),
      watches_(
          Calls(),
          [this](const remoting::ProcessId& process) {
            return (context_.view != nullptr && context_.view->Find(process) != nullptr) ||
                   foreign_.MayLive(process);
          },
          *context.io),
      watchers_(
          context.port, Calls(),
          [scoped = context.scoped_io](Executor::Closure closure) {
            scoped->PostUnguarded(std::move(closure));
          },
          *context.io, NumberOf(context.process_id)),
      lost_(*context.io, kLostAfter,
            [this](const remoting::ProcessId& process) { watches_.ForgetProcess(process); }),
      forgotten_(*context.io, kForgottenAfter,
                 [this](const remoting::ProcessId& process) { watchers_.ForgetProcess(process); }) {
}

CallPeer RemoteActors::Calls() {
  return [this](const remoting::PeerAddress& to, remoting::SystemBody body,
                std::function<void(StatusOr<remoting::SystemBody>)> done) {
    foreign_.Follow(to);
    context_.network->CallSystem(to, std::move(body), kAnswerTimeout, std::move(done));
  };
}

void RemoteActors::OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                             const remoting::NetworkHandler::ReplySystem& reply) {
  const ActorMessage message = ActorMessageOf(body.type);
  if (message == ActorMessage::kSpawn) return spawner_.OnRequest(body, reply);
  if (message == ActorMessage::kRequest) return requests_.OnRequest(body, reply);
  if (!reply) return;
  const StatusOr<remoting::PeerAddress> peer = AddressOf(from, body.type);
  if (peer.ok()) foreign_.Follow(*peer);
  reply(peer.ok() ? OnWatchMessage(*peer, body) : peer.status());
}

// A client is in no view, and reachable only while it is connected. Its own view has only one
// datacenter, so it accepts every node that it has dialled.
StatusOr<remoting::PeerAddress> RemoteActors::AddressOf(const remoting::NodeIdentity& peer,
                                                        const std::string& message) const {
  if (peer.role == remoting::NodeRole::kClient) return remoting::PeerAddress{"", peer.process_id};
  const remoting::NodeIdentity& self = context_.network->identity();
  const remoting::PeerAddress advertised{peer.advertised_address, peer.process_id};
  if (self.role == remoting::NodeRole::kClient) return advertised;
  if (peer.datacenter != self.datacenter) {
    if (context_.options.extension != nullptr) return advertised;
    return absl::PermissionDeniedError(message + " is for members of the cluster and its clients");
  }
  const Member* member = context_.view == nullptr ? nullptr : context_.view->Find(peer.process_id);
  if (member != nullptr) return member->peer();
  // It has just joined, or has left. If it is still there, it sends the message again.
  return absl::UnavailableError(peer.node_id + " is not in the view of this node");
}

StatusOr<remoting::SystemBody> RemoteActors::OnWatchMessage(const remoting::PeerAddress& from,
                                                            const remoting::SystemBody& body) {
  if (ActorMessageOf(body.type) == ActorMessage::kEnded) {
    const StatusOr<std::vector<std::string>> ended = ReadEnded(body);
    if (!ended.ok()) return ended.status();
    watches_.OnEnded(from.process_id, *ended);
    return EndedReply();
  }
  const StatusOr<WatchOrder> order = ReadWatchOrder(body);
  if (!order.ok()) return order.status();
  const StatusOr<WatchState> state = watchers_.OnOrder(from, *order);
  if (!state.ok()) return state.status();
  return ToBody(*state);
}

void RemoteActors::OnSessionUp(const remoting::ProcessId& process) {
  lost_.OnSessionUp(process);
  forgotten_.OnSessionUp(process);
}

void RemoteActors::OnSessionDown(const remoting::ProcessId& process) {
  lost_.OnSessionDown(process);
  forgotten_.OnSessionDown(process);
}

void RemoteActors::OnOutsiderUp(const remoting::NodeIdentity& peer) {
  if (peer.role == remoting::NodeRole::kClient) return OnSessionUp(peer.process_id);
  requests_.OnSessionUp(peer);
  foreign_.OnSessionUp(peer);
}

void RemoteActors::OnOutsiderDown(const remoting::NodeIdentity& peer) {
  if (peer.role == remoting::NodeRole::kClient) return OnSessionDown(peer.process_id);
  requests_.OnSessionDown(peer.process_id);
  foreign_.OnSessionDown(peer.process_id);
}

// A node outside the view can confirm a watch: one that has left still answers for a moment, and one
// that has just joined may be gone before a view here has it. No change of the view ends such a
// watch, so its order is repeated, and the node is lost if it does not answer.
void RemoteActors::OnMemberDown(const remoting::NodeIdentity& peer) {
  if (context_.view != nullptr && context_.view->Find(peer.process_id) != nullptr) return;
  watches_.Renew(peer.process_id);
}

void RemoteActors::ForgetProcess(const remoting::ProcessId& process) {
  foreign_.OnGone(process);
  watches_.ForgetProcess(process);
  watchers_.ForgetProcess(process);
}

void RemoteActors::Stop() {
  foreign_.Stop();
  watches_.Stop();
  watchers_.Stop();
}

}  // namespace quern::cluster
