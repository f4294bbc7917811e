#include "node/outsider_locate.h"

#include "quern/cluster/process_id.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

// Requests from outside the cluster carry no deadline. Their callers give up earlier and ask
// another gateway.
constexpr Duration kOutsiderPatience = std::chrono::seconds(5);

}  // namespace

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
           ToProto(location->epoch, activation->mutable_epoch());
           activation->set_address(location->peer.address);
           activation->set_process_id(ToBytes(location->peer.process_id));
           activation->set_state(v1::ACTIVATION_STATE_ACTIVE);
           reply(Pack(answer));
         });
}

}  // namespace quern::cluster
