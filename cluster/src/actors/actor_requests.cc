#include "actors/actor_requests.h"

#include <optional>
#include <string>
#include <utility>

#include "actors/actor_wire.h"
#include "member/member_list.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/name_request.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kNodeMark = "//";

}  // namespace

// A node's name may contain a slash. Among several names that fit, the longest one is meant.
StatusOr<ActorAddress> FindByNode(const View& view, std::string_view text) {
  const std::string what = "find " + std::string(text) + ": ";
  const size_t slash = text.find('/', kNodeMark.size());
  if (!text.starts_with(kNodeMark) || slash == std::string_view::npos ||
      slash == kNodeMark.size()) {
    return absl::InvalidArgumentError(what + "use //NODE/path/of/actor");
  }
  const std::string_view rest = text.substr(kNodeMark.size());
  const Member* found = nullptr;
  std::string members;
  for (const Member& member : view.members) {
    members += (members.empty() ? "" : ", ") + member.node_id;
    const size_t length = member.node_id.size();
    const bool fits = rest.starts_with(member.node_id) && rest.substr(length).starts_with('/');
    if (fits && (found == nullptr || found->node_id.size() < length)) found = &member;
  }
  if (found != nullptr) {
    return ActorAddress{found->peer(), std::string(rest.substr(found->node_id.size()))};
  }
  const std::string node(text.substr(kNodeMark.size(), slash - kNodeMark.size()));
  return absl::NotFoundError(what + "there is no node \"" + node + "\"; members: " + members);
}

void ActorRequests::OnSessionUp(const remoting::NodeIdentity& node) {
  if (!node.datacenter.empty()) names_[node.process_id] = node.datacenter + "/" + node.node_id;
}

StatusOr<FoundActor> ActorRequests::NameOf(std::string_view address_text) const {
  const StatusOr<ActorAddress> address = ActorAddress::Parse(address_text);
  if (!address.ok()) return address.status();
  const Member* const member = context_.view->Find(address->peer.process_id);
  const auto foreign = names_.find(address->peer.process_id);
  const std::optional<LocalActor> actor = LocalActor::Parse(SplitActorPath(address->path).path);
  if ((member == nullptr && foreign == names_.end()) || !actor.has_value()) {
    return absl::NotFoundError(std::string(address_text) + " is not on a known node");
  }
  const std::string& node = member != nullptr ? member->node_id : foreign->second;
  return FoundActor{.actor = std::string(kNodeMark) + node + actor->path};
}

void ActorRequests::Send(ActorRequest request, Duration timeout, ActorRouter::FoundDone done) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  if (context_.fence.evicted() || context_.view == nullptr) {
    return done(context_.fence.Why("reach " + request.actor));
  }
  if (request.actor.starts_with(quern::internal::kNameRequestMark) && request.messages.empty()) {
    return done(NameOf(request.actor.substr(quern::internal::kNameRequestMark.size())));
  }
  const StatusOr<ActorAddress> address = request.actor.starts_with(kNodeMark)
                                             ? FindByNode(*context_.view, request.actor)
                                             : ActorAddress::Parse(request.actor);
  if (absl::IsNotFound(address.status()) && context_.options.extension != nullptr) {
    return SendToDatacenter(std::move(request), address.status(), timeout, std::move(done));
  }
  if (!address.ok()) return done(address.status());
  if (address->peer.process_id != context_.process_id) {
    request.actor = address->ToString();
    return SendActorRequest(*context_.network, std::move(request), timeout, std::move(done));
  }
  request.actor = SplitActorPath(address->path).path;
  StatusOr<FoundActor> found = context_.port.HandleRequest(request);
  if (found.ok()) found->actor = ActorAddress{address->peer, found->actor}.ToString();
  done(std::move(found));
}

void ActorRequests::SendToDatacenter(ActorRequest request, const Status& unknown, Duration timeout,
                                     ActorRouter::FoundDone done) {
  const std::string rest = request.actor.substr(kNodeMark.size());
  const std::string datacenter = rest.substr(0, rest.find('/'));
  request.actor.erase(kNodeMark.size(), datacenter.size() + 1);
  const Time deadline = TimeAfter(context_.options.clock->Now(), timeout);
  const auto send = [this, request = std::move(request), unknown, deadline,
                     done = std::move(done)](const StatusOr<ViewPtr>& view) {
    if (!view.ok()) return done(absl::IsNotFound(view.status()) ? unknown : view.status());
    if (*view == nullptr) return done(absl::DataLossError("a gateway has sent no members"));
    const StatusOr<ActorAddress> address = FindByNode(**view, request.actor);
    if (!address.ok()) return done(address.status());
    ActorRequest addressed = request;
    addressed.actor = address->ToString();
    Send(std::move(addressed), deadline - context_.options.clock->Now(), done);
  };
  if (datacenter == context_.options.datacenter) return send(context_.view);
  context_.options.extension->CallDatacenter(
      datacenter, MembersRequestFor(nullptr), deadline,
      [send](const StatusOr<remoting::SystemBody>& answer) { send(ReadMembers(answer)); });
}

void ActorRequests::OnRequest(const remoting::SystemBody& body,
                              const remoting::NetworkHandler::ReplySystem& reply) {
  const StatusOr<ActorRequest> request = ReadActorRequest(body);
  const StatusOr<FoundActor> found =
      request.ok() ? context_.port.HandleRequest(*request) : request.status();
  if (!reply) return;
  found.ok() ? reply(ToBody(*found)) : reply(found.status());
}

}  // namespace quern::cluster
