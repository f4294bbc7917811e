#include "node/route_flush.h"

#include <chrono>
#include <string>
#include <utility>

#include "directory/located.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster {
namespace {

// A flush may wait behind a long backlog. The loss of its connection ends it earlier.
constexpr Duration kFlushTimeout = std::chrono::minutes(10);
constexpr Duration kFlushCreditPause = std::chrono::milliseconds(20);

Location ReachedBy(const remoting::UserReply& reply, const Location& route,
                   const remoting::ProcessId& self) {
  v1::Activation activation;
  if (!reply.status.ok() || !activation.ParseFromString(reply.body)) return {};
  const Location reached = internal::LocationIn(activation, self);
  return reached.epoch > route.epoch ? reached : route;
}

}  // namespace

void RouteFlusher::FlushGrain(const GrainId& id, const Location& route, GrainCaller::Flushed done) {
  Send({.grain = id, .target_epoch = route.epoch}, route, std::move(done));
}

void RouteFlusher::FlushActor(const GrainId& target, GrainCaller::Flushed done) {
  const ActorAddress address = ActorAddress::Parse(target.key).value_or(ActorAddress());
  const bool has_kind = !SplitActorPath(address.path).kind.empty();
  Send({.actor_path = has_kind ? address.path : target.kind.substr(1) + "@" + address.path},
       {.peer = address.peer, .epoch = {}}, std::move(done));
}

void RouteFlusher::Send(remoting::UserMessage flush, const Location& route,
                        GrainCaller::Flushed done) {
  flush.type_name = kFlushType;
  flush.deadline = TimeAfter(clock_.Now(), kFlushTimeout);
  auto on_reply = [weak = weak_from_this(), flush, route,
                   done = std::move(done)](const remoting::UserReply& reply) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (reply.from_peer || !absl::IsResourceExhausted(reply.status)) {
      return done(ReachedBy(reply, route, self->network_.identity().process_id));
    }
    // The earlier messages have used up the credit of the grain.
    self->executor_.PostAfter(kFlushCreditPause, [weak, flush, route, done] {
      if (const auto still = weak.lock()) still->Send(flush, route, done);
    });
  };
  network_.Ask(route.peer, std::move(flush), std::move(on_reply));
}

void AnswerFlush(remoting::Replier replier, const Location& reached) {
  v1::Activation activation;
  if (!reached.epoch.IsZero()) internal::SetLocation(reached, &activation);
  remoting::UserReply reply{.body = activation.SerializeAsString()};
  std::move(replier).Send(reply);
}

remoting::SystemBody MovedNotice(const GrainId& id, const Epoch& epoch) {
  v1::GrainForwarded notice;
  ToProto(id, notice.mutable_grain());
  ToProto(epoch, notice.mutable_epoch());
  return Pack(notice);
}

bool TakeNotice(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                const remoting::NetworkHandler::ReplySystem& reply, GrainCaller& caller) {
  if (from.role != remoting::NodeRole::kNode) return false;
  if (body.type == v1::GrainsGone::descriptor()->full_name()) {
    caller.OnGrainsGone(from.process_id);
    if (reply) reply(body);
    return true;
  }
  if (body.type != v1::GrainForwarded::descriptor()->full_name()) return false;
  const auto notice = Unpack<v1::GrainForwarded>(body).value_or(v1::GrainForwarded());
  if (const StatusOr<GrainId> id = FromProto(notice.grain()); id.ok()) {
    caller.Forget(*id, FromProto(notice.epoch()));
  }
  return true;
}

}  // namespace quern::cluster
