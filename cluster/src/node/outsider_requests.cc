#include "node/outsider_requests.h"

#include "directory/located.h"
#include "member/member_list.h"
#include "node/datacenter_lookup.h"
#include "node/store_probe.h"
#include "quern/cluster/locate_request.h"
#include "quern/cluster/node_extension.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

// Requests from outside the cluster carry no deadline. Their callers give up earlier and ask
// another gateway.
constexpr Duration kOutsiderPatience = std::chrono::seconds(5);

void LocateForOutsider(const LocateFunction& locate, Clock& clock, const remoting::SystemBody& body,
                       const remoting::NetworkHandler::ReplySystem& reply) {
  v1::LocateRequest request;
  if (!reply) return;
  if (!request.ParseFromString(body.bytes))
    return reply(absl::DataLossError("malformed " + body.type));
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  locate(*id, FromProto(request.stale_epoch()), clock.Now() + kOutsiderPatience,
         [id = *id, reads_failure = request.reads_failure(),
          reply](const StatusOr<Location>& location) {
           v1::LocateReply answer;
           if (!location.ok()) {
             const Status& why = location.status();
             if (!reads_failure || !IsActivationOutcome(why)) return reply(WithoutOutcomeMark(why));
             ToProto(why, answer.mutable_failure());
             return reply(Pack(answer));
           }
           v1::Activation* activation = answer.mutable_activation();
           ToProto(id, activation->mutable_grain());
           internal::SetLocation(*location, activation);
           internal::SetForwarders(internal::ForwardersOf(*location), &answer);
           activation->set_state(v1::ACTIVATION_STATE_ACTIVE);
           reply(Pack(answer));
         });
}

// Datacenters notice an outage of the global control plane up to half a lease apart. Clients wait longer
// than that, so an outage for all moves none.
Duration ChangeAfter(const NodeOptions& options) {
  const bool lacks = options.extension != nullptr && options.extension->LacksGlobalPlane();
  return lacks ? options.lease.length / 5 * 3 : Duration::zero();
}

void AnswerStoreProbe(NodeContext& node, ControlPlane& plane, const remoting::ProcessId& asker,
                      const remoting::NetworkHandler::ReplySystem& reply) {
  const auto answer = [reply](const StatusOr<Record>& read) {
    read.ok() ? reply(remoting::SystemBody{.type = kStoreProbeType}) : reply(read.status());
  };
  plane.Get(Table::kLease, StoreProbeKey(node.options.cluster_id, asker), kOutsiderPatience,
            node.scoped_io->Wrap<StatusOr<Record>>(answer));
}

}  // namespace

void AnswerOutsider(NodeContext& node, const LocateFunction& locate,
                    const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                    const remoting::NetworkHandler::ReplySystem& reply) {
  const NodeOptions& options = node.options;
  if (body.type == v1::LocateRequest::descriptor()->full_name()) {
    return LocateForOutsider(locate, *options.clock, body, reply);
  }
  if (body.type == kLocateForLastHandlerType && options.extension != nullptr &&
      from.role == remoting::NodeRole::kNode) {
    return LocateForOutsider(
        std::bind_front(&NodeExtension::LocateForLastHandler, options.extension), *options.clock,
        body, reply);
  }
  const bool is_global = options.extension != nullptr && body.type == kGlobalStoreProbeType;
  if ((is_global || body.type == kStoreProbeType) && reply && from.client_role.empty()) {
    ControlPlane& plane = is_global ? options.extension->global_plane() : *options.records;
    return AnswerStoreProbe(node, plane, from.process_id, reply);
  }
  const bool is_lookup = options.extension != nullptr && IsLookupRequest(body.type);
  if ((is_lookup || IsMembersRequest(body.type)) && reply) {
    if (node.view != nullptr && is_lookup) return AnswerLookupRequest(node, body, reply);
    if (node.view != nullptr) {
      return reply(AnswerMembersRequest(body, *node.view, ChangeAfter(options)));
    }
    return reply(absl::UnavailableError("node " + options.node_id + " has not joined yet"));
  }
  if (options.extension != nullptr && options.extension->OnMessage(from, body, reply)) return;
  if (reply) reply(absl::PermissionDeniedError(body.type + " is for members of the cluster"));
}

}  // namespace quern::cluster
