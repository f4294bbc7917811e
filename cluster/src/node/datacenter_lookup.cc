#include "node/datacenter_lookup.h"

#include <algorithm>
#include <utility>

#include "member/member_list.h"
#include "quern/cluster/node_extension.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/datacenter_lookup.pb.h"

namespace quern::cluster {
namespace {

constexpr Duration kLookupTimeout = std::chrono::seconds(5);

StatusOr<NodeExtension::SpawnPlace> PlaceOf(const NodeContext& node,
                                            const v1::DatacenterLookupRequest& request) {
  if (request.spawned_kind().empty()) return NodeExtension::SpawnPlace{request.datacenter(), ""};
  ActorSpawn spawn{.datacenter = request.datacenter(), .kind = request.spawned_kind()};
  if (request.has_choice()) {
    const v1::DatacenterLookupRequest::Choice& choice = request.choice();
    spawn.choice =
        DatacenterChoice{.region = choice.region(),
                         .zone = choice.zone(),
                         .labels = {choice.labels().begin(), choice.labels().end()},
                         .prefer = choice.least_loaded() ? Prefer::kLeastLoaded : Prefer::kNearest};
  }
  const bool hosted_here = std::ranges::any_of(
      node.view->members, [&](const Member& member) { return member.Hosts(spawn.kind); });
  return node.options.extension->PlaceSpawn(spawn, hosted_here);
}

}  // namespace

remoting::SystemBody LookupRequestFor(const std::string& datacenter) {
  v1::DatacenterLookupRequest request;
  request.set_datacenter(datacenter);
  return Pack(request);
}

remoting::SystemBody LookupRequestFor(const ActorSpawn& spawn) {
  v1::DatacenterLookupRequest request;
  request.set_datacenter(spawn.datacenter);
  request.set_spawned_kind(spawn.kind);
  if (spawn.choice.has_value()) {
    v1::DatacenterLookupRequest::Choice* const choice = request.mutable_choice();
    choice->set_region(spawn.choice->region);
    choice->set_zone(spawn.choice->zone);
    for (const std::string& label : spawn.choice->labels) choice->add_labels(label);
    choice->set_least_loaded(spawn.choice->prefer == Prefer::kLeastLoaded);
  }
  return Pack(request);
}

bool IsLookupRequest(const std::string& type) {
  return type == v1::DatacenterLookupRequest::descriptor()->full_name();
}

void AnswerLookupRequest(NodeContext& node, const remoting::SystemBody& body,
                         const remoting::NetworkHandler::ReplySystem& reply) {
  const auto request = Unpack<v1::DatacenterLookupRequest>(body);
  if (!request.ok()) return reply(request.status());
  const StatusOr<NodeExtension::SpawnPlace> place = PlaceOf(node, *request);
  if (!place.ok()) return reply(place.status());
  const auto pass_on = [reply, place = *place](const StatusOr<remoting::SystemBody>& answer) {
    StatusOr<v1::MembersReply> members = Unpack<v1::MembersReply>(answer);
    if (!members.ok()) return reply(members.status());
    v1::DatacenterLookupReply found;
    found.set_datacenter(place.datacenter);
    found.set_why(place.why);
    *found.mutable_members() = *std::move(members);
    reply(Pack(found));
  };
  const remoting::SystemBody all = MembersRequestFor(nullptr);
  if (place->datacenter == node.options.datacenter) {
    return pass_on(AnswerMembersRequest(all, *node.view));
  }
  node.options.extension->CallDatacenter(place->datacenter, all,
                                         node.options.clock->Now() + kLookupTimeout, pass_on);
}

StatusOr<FoundDatacenter> ReadLookupReply(const StatusOr<remoting::SystemBody>& answer) {
  const auto reply = Unpack<v1::DatacenterLookupReply>(answer);
  if (!reply.ok()) return reply.status();
  const StatusOr<ViewPtr> view = ReadMembers(Pack(reply->members()));
  if (!view.ok()) return view.status();
  if (*view == nullptr) return absl::DataLossError("a gateway has sent no members");
  return FoundDatacenter{reply->datacenter(), *view, reply->why()};
}

}  // namespace quern::cluster
