#include "calls/route_flush.h"

#include <charconv>
#include <chrono>
#include <string>
#include <utility>

#include "directory/located.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

// A flush may wait behind a long backlog. The loss of its connection ends it earlier.
constexpr Duration kFlushTimeout = std::chrono::minutes(10);
constexpr Duration kFlushCreditPause = std::chrono::milliseconds(20);
constexpr Duration kLostFlushPauseMax = std::chrono::milliseconds(250);
constexpr support::Backoff kLostFlushBackoff(kFlushCreditPause, kLostFlushPauseMax);
constexpr std::string_view kCrossedTermMark = "(term)";

Location ReachedBy(const remoting::UserReply& reply, const Location& route,
                   const remoting::ProcessId& self) {
  v1::Activation activation;
  if (!reply.status.ok() || !activation.ParseFromString(reply.body)) return {};
  const Location reached = internal::LocationIn(activation, self);
  return reached.epoch > route.epoch ? reached : route;
}

}  // namespace

remoting::UserMessage AboutLostRoute(std::string_view type, const GrainId& id,
                                     const Location& route) {
  remoting::UserMessage ask{.grain = id, .target_epoch = route.epoch};
  ask.type_name = type;
  ask.body.assign(route.peer.process_id.begin(), route.peer.process_id.end());
  return ask;
}

std::string CrossedTermEntry(uint64_t term) {
  return std::string(kCrossedTermMark) + std::to_string(term);
}

uint64_t TakeCrossedTermEntry(std::vector<std::string>& chain) {
  const std::string& last = chain.back();
  if (!last.starts_with(kCrossedTermMark)) return 0;
  uint64_t term = 0;
  std::from_chars(last.data() + kCrossedTermMark.size(), last.data() + last.size(), term);
  chain.pop_back();
  return term;
}

bool NeedsAnotherFlush(const remoting::UserReply& reply) {
  const Status& status = reply.status;
  if (status.ok()) return false;
  return !reply.from_peer || absl::IsAborted(status) || absl::IsUnavailable(status) ||
         absl::IsDeadlineExceeded(status) || absl::IsCancelled(status);
}

// The gateway of another datacenter may name this process as a forwarder. Its own line keeps that order.
void RouteFlusher::FlushGrain(const GrainId& id, const Location& route, GrainCaller::Flushed done,
                              const Location* next, std::function<void()> failed) {
  if (route.peer.process_id == network_.identity().process_id) {
    return executor_.Post([weak = weak_from_this(), done = std::move(done)] {
      if (const auto self = weak.lock()) done({});
    });
  }
  Flush flush{.ask = {.grain = id, .target_epoch = route.epoch},
              .route = route,
              .next = {},
              .done = std::move(done),
              .failed = std::move(failed)};
  if (next != nullptr && !next->is_local) flush.next = next->peer;
  Send(std::make_shared<Flush>(std::move(flush)));
}

void RouteFlusher::FlushActor(const GrainId& target, GrainCaller::Flushed done) {
  const ActorAddress address = ActorAddress::Parse(target.key).value_or(ActorAddress());
  const bool has_kind = !SplitActorPath(address.path).kind.empty();
  Send(std::make_shared<Flush>(Flush{
      .ask = {.actor_path = has_kind ? address.path : target.kind.substr(1) + "@" + address.path},
      .route = {.peer = address.peer, .epoch = {}},
      .next = {},
      .done = std::move(done)}));
}

void RouteFlusher::Ask(const remoting::PeerAddress& peer, remoting::UserMessage ask,
                       const FlushPtr& flush, OnReply on_reply) {
  ask.deadline = TimeAfter(clock_.Now(), kFlushTimeout);
  network_.Ask(peer, std::move(ask),
               [weak = weak_from_this(), flush, on_reply](const remoting::UserReply& reply) {
                 const auto self = weak.lock();
                 if (self == nullptr) return;
                 // The earlier messages have used up the credit of the grain.
                 if (!reply.from_peer && absl::IsResourceExhausted(reply.status))
                   return self->SendAgain(flush, kFlushCreditPause);
                 (self.get()->*on_reply)(flush, reply);
               });
}

// The connection to a datacenter that has lost a home in a partition may stay open for longer than the failover takes.
void RouteFlusher::Send(const FlushPtr& flush) {
  const uint64_t term = flush->route.epoch.home_term;
  if (term != 0 && locator_.IsFormerHolderUnreachable(term)) {
    return executor_.Post([weak = weak_from_this(), flush] {
      const remoting::UserReply failure{.status = absl::UnavailableError("unreachable")};
      if (const auto self = weak.lock()) self->OnFlushReply(flush, failure);
    });
  }
  flush->ask.type_name = kFlushType;
  Ask(flush->route.peer, flush->ask, flush, &RouteFlusher::OnFlushReply);
}

void RouteFlusher::SendAgain(const FlushPtr& flush, Duration pause) {
  executor_.PostAfter(pause, [weak = weak_from_this(), flush] {
    const auto self = weak.lock();
    if (self != nullptr) self->stopped_ ? flush->done({}) : self->Send(flush);
  });
}

// The node of an actor forwards nothing.
void RouteFlusher::OnFlushReply(const FlushPtr& flush, const remoting::UserReply& reply) {
  const GrainId& id = flush->ask.grain;
  if (stopped_ || id.kind.empty() || !NeedsAnotherFlush(reply)) {
    return flush->done(ReachedBy(reply, flush->route, network_.identity().process_id));
  }
  if (!flush->next || locator_.IsMember(flush->next->process_id)) return FlushLost(flush);
  Ask(*flush->next, AboutLostRoute(kFlushForType, id, flush->route), flush,
      &RouteFlusher::OnReplyOfNext);
}

void RouteFlusher::OnReplyOfNext(const FlushPtr& flush, const remoting::UserReply& reply) {
  if (reply.from_peer) return OnLostFlushed(flush, !NeedsAnotherFlush(reply));
  if (stopped_ || !flush->failed) return FlushLost(flush);
  executor_.PostAfter(kLostFlushPauseMax, [weak = weak_from_this(), flush] {
    if (const auto self = weak.lock()) flush->failed();
  });
}

void RouteFlusher::FlushLost(const FlushPtr& flush) {
  locator_.FlushLost(flush->ask.grain, flush->route,
                     [weak = weak_from_this(), flush](bool is_flushed) {
                       if (const auto self = weak.lock()) self->OnLostFlushed(flush, is_flushed);
                     });
}

void RouteFlusher::OnLostFlushed(const FlushPtr& flush, bool is_flushed) {
  is_flushed ? flush->done({}) : SendAgain(flush, kLostFlushBackoff.At(flush->retries++));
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
    if (Unpack<v1::GrainsGone>(body).value_or(v1::GrainsGone()).actors_stop())
      caller.OnActorsStop(from.process_id);
    v1::GrainsGone answer;
    answer.set_claims_replies(true);
    if (reply) reply(Pack(answer));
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
