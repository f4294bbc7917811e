#include "node/member_router.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/outgoing_message.h"
#include "quern/cluster/node_extension.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

constexpr Duration kInspectTimeoutMax = std::chrono::seconds(30);

}  // namespace

void DeliverIfActive(NetworkPort& port, const GrainId& id, RemoteMessage message) {
  if (port.DeliverToGrain(id, std::nullopt, message).outcome == GrainDelivery::Outcome::kNotHere) {
    std::move(message).Fail(absl::NotFoundError(id.ToString() + " is not active"));
  }
}

MemberRouter::MemberRouter(NodeContext& context, GrainCaller& caller, RemoteActors& actors,
                           EndOfActivation on_deactivated,
                           const std::unique_ptr<GrainDirectory>& directory)
    : NodeRouter(context, caller, actors, std::move(on_deactivated)),
      node_(context),
      directory_(directory) {
  NodeExtension* const extension = context.options.extension.get();
  if (extension != nullptr) SetNameCheck(std::bind_front(&NodeExtension::CheckName, extension));
}

void MemberRouter::InspectInCluster(const GrainId& id, Time deadline,
                                    GrainDirectory::LocateDone done) {
  if (directory_ != nullptr) return directory_->Inspect(id, deadline, std::move(done));
  done(quern::internal::StopError("look for " + id.ToString() + ": this node has stopped"));
}

TellResult MemberRouter::RouteIfActive(const GrainId& target, RemoteMessage message) {
  if (node_.fence.IsUp()) {
    std::move(message).Fail(node_.fence.Why("look for " + target.ToString()));
    return TellResult::kUnreachable;
  }
  const Time deadline =
      std::min(message.deadline(), node_.options.clock->Now() + kInspectTimeoutMax);
  const auto held = std::make_shared<RemoteMessage>(std::move(message));
  const auto found = [this, target, held](const StatusOr<Location>& where) {
    where.ok() ? Send(target, *where, std::move(*held)) : std::move(*held).Fail(where.status());
  };
  node_.io->Post([this, target, deadline, found] {
    if (node_.options.extension == nullptr) return InspectInCluster(target, deadline, found);
    node_.options.extension->Inspect(target, deadline, found);
  });
  return TellResult::kAccepted;
}

void MemberRouter::Send(const GrainId& id, const Location& where, RemoteMessage message) {
  if (where.is_local) return DeliverIfActive(node_.port, id, std::move(message));
  OutgoingMessage out(*node_.network, message);
  out.wire().grain = id;
  out.wire().target_epoch = kIfActive;
  if (!message.expects_reply()) {
    out.Tell(where.peer, message);
    return;
  }
  if (!out.encoded().ok()) return std::move(message).Fail(out.encoded());
  remoting::AskDirectly(*node_.network, where.peer, out.wire(),
                        [held = std::move(message)](remoting::UserReply& reply) mutable {
                          reply.status.ok() ? std::move(held).Complete(reply.body, reply.sender)
                                            : std::move(held).Fail(reply.status);
                        });
}

void MemberRouter::Explain(const GrainId& target, Duration timeout, Explained done) {
  if (node_.fence.IsUp()) return done(node_.fence.Why("look for " + target.ToString()));
  const Time deadline =
      TimeAfter(node_.options.clock->Now(), std::min(timeout, kInspectTimeoutMax));
  node_.io->Post([this, target, deadline, done = std::move(done)] {
    if (node_.options.extension != nullptr) {
      return node_.options.extension->Explain(target, deadline, done);
    }
    InspectInCluster(target, deadline, [this, target, done](const StatusOr<Location>& where) {
      if (!where.ok() && !absl::IsNotFound(where.status())) return done(where.status());
      done(directory_->Explain(target, where.ok() ? &*where : nullptr));
    });
  });
}

}  // namespace quern::cluster
