#include "node/erasure_port.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/protocol_message.h"
#include "quern/cluster/wire_convert.h"
#include "quern/datacenter/v1/erase.pb.h"

namespace quern::datacenter {
namespace {

using quern::internal::RemoteErasures;
using ErasureDone = std::function<void(StatusOr<RemoteErasures::Counts>)>;

Status MayKeepRemains(const std::string& datacenter, const Status& why) {
  const std::string what = "its record is erased, but " + datacenter + " may keep a copy";
  const std::string text = what + " (" + std::string(why.message()) + "): ";
  if (absl::IsFailedPrecondition(why))
    return absl::FailedPreconditionError(text + "repeat the call");
  return absl::DeadlineExceededError(
      text + "repeat the call when it answers; if its stores are deleted, name it in " +
      "EraseOptions::deleted_datacenters, or by quern erase --deleted-datacenter");
}

// One erasure in all other datacenters at once. One that fails does not keep the others from it.
class ErasureRound : public std::enable_shared_from_this<ErasureRound> {
 public:
  ErasureRound(HomeContext& context, RemoteErasures::Request request, ErasureDone done)
      : context_(context), request_(std::move(request)), done_(std::move(done)) {}

  void Start() {
    for (const DatacenterInfo& other : context_.port.Datacenters()) {
      if (other.id == context_.datacenter || std::ranges::count(request_.skipped, other.id) != 0)
        continue;
      ++left_;
      Ask(other.id, other.state == DatacenterState::kInactive ? Gateways() : other.gateways,
          absl::UnavailableError("it has no nodes"));
    }
    CountDown();
  }

 private:
  using Gateways = std::vector<remoting::PeerAddress>;

  // Each gateway gets a share of the time, and one share is left for the way back.
  void Ask(const std::string& datacenter, Gateways gateways, const Status& last) {
    const Duration share = (request_.deadline - context_.clock.Now()) /
                           static_cast<Duration::rep>(gateways.size() + 1);
    if (gateways.empty() || share <= Duration::zero()) {
      status_.Update(MayKeepRemains(datacenter, last));
      return CountDown();
    }
    v1::EraseRemainsRequest message;
    cluster::ToProto(request_.id, message.mutable_grain());
    message.set_home_term(request_.home_term);
    message.set_timeout_ms(
        static_cast<uint32_t>(std::min<int64_t>(share / std::chrono::milliseconds(1), UINT32_MAX)));
    const remoting::PeerAddress gateway = gateways.back();
    gateways.pop_back();
    const auto take = [self = shared_from_this(), datacenter,
                       gateways](const StatusOr<remoting::SystemBody>& body) {
      const auto reply = cluster::Unpack<v1::EraseRemainsReply>(body);
      if (!reply.ok()) return self->Ask(datacenter, gateways, reply.status());
      self->counts_.schedules += reply->schedules();
      self->counts_.parked_messages += reply->parked_messages();
      self->CountDown();
    };
    context_.port.Call(gateway, cluster::Pack(message), share, take);
  }

  void CountDown() {
    if (--left_ == 0) status_.ok() ? done_(counts_) : done_(status_);
  }

  HomeContext& context_;
  const RemoteErasures::Request request_;
  const ErasureDone done_;
  size_t left_ = 1;  // Start() and the datacenters that have not answered
  RemoteErasures::Counts counts_;
  Status status_;
};

void ServeErasure(const RemoteErasures::Call& here, const HomeContext& context,
                  const v1::EraseRemainsRequest& request, const MessageTable::Reply& reply) {
  const StatusOr<GrainId> id = cluster::FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  if (here == nullptr) return reply(absl::UnavailableError("its gateway is no ClusterNode"));
  const auto answer = [reply](const StatusOr<RemoteErasures::Counts>& counts) {
    if (!counts.ok()) return reply(counts.status());
    v1::EraseRemainsReply message;
    message.set_schedules(counts->schedules);
    message.set_parked_messages(counts->parked_messages);
    reply(cluster::Pack(message));
  };
  here({*id, request.home_term(),
        TimeAfter(context.clock.Now(), std::chrono::milliseconds(request.timeout_ms()))},
       context.executor->Wrap<StatusOr<RemoteErasures::Counts>>(answer));
}

}  // namespace

// Where each datacenter has a grain with this id, the others are not concerned.
void ConnectErasures(RemoteErasures& erasures, const HomeFinder& finder, HomeContext& context) {
  context.messages.Handle<v1::EraseRemainsRequest>(
      Senders::kNodes, [&erasures, &context](const auto&, const auto& request, const auto& reply) {
        ServeErasure(erasures.Get().here, context, request, reply);
      });
  erasures.Set(&RemoteErasures::Calls::elsewhere,
               [&finder, &context, executor = context.executor](
                   const RemoteErasures::Request& request, const ErasureDone& done) {
                 executor->Post([&finder, &context, request, done] {
                   if (request.home_term == 0 && finder.WayOf(request.id) == Way::kCallers) {
                     return done(RemoteErasures::Counts());
                   }
                   std::make_shared<ErasureRound>(context, request, done)->Start();
                 });
               });
}

}  // namespace quern::datacenter
