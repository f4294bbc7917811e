#include "node/member_router.h"

#include <algorithm>
#include <utility>

#include "node/outgoing_message.h"

namespace quern::cluster {
namespace {

constexpr Duration kInspectTimeoutMax = std::chrono::seconds(30);

}  // namespace

void DeliverIfActive(NetworkPort& port, const GrainId& id, RemoteMessage message) {
  if (port.DeliverToGrain(id, std::nullopt, message).outcome == GrainDelivery::Outcome::kNotHere) {
    std::move(message).Fail(absl::NotFoundError(id.ToString() + " is not active"));
  }
}

void MemberRouter::Inspect(const GrainId& id, Time deadline, GrainDirectory::LocateDone done) {
  if (node_.fence.IsUp()) return done(node_.fence.Why("look for " + id.ToString()));
  deadline = std::min(deadline, node_.options.clock->Now() + kInspectTimeoutMax);
  node_.io->Post([this, id, deadline, done = std::move(done)] {
    if (directory_ != nullptr) return directory_->Inspect(id, deadline, done);
    done(absl::UnavailableError("look for " + id.ToString() + ": this node has stopped"));
  });
}

TellResult MemberRouter::RouteIfActive(const GrainId& target, RemoteMessage message) {
  const Time deadline = message.deadline();
  const auto held = std::make_shared<RemoteMessage>(std::move(message));
  Inspect(target, deadline, [this, target, held](const StatusOr<Location>& where) {
    where.ok() ? Send(target, *where, std::move(*held)) : std::move(*held).Fail(where.status());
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
  node_.network->AskBorrowed(
      where.peer, out.wire(), [held = std::move(message)](remoting::UserReply& reply) mutable {
        reply.status.ok() ? std::move(held).Complete(reply.body, reply.sender)
                          : std::move(held).Fail(reply.status);
      });
}

void MemberRouter::Explain(const GrainId& target, Duration timeout, Explained done) {
  Inspect(target, TimeAfter(node_.options.clock->Now(), timeout),
          [this, target, done = std::move(done)](const StatusOr<Location>& where) {
            if (!where.ok() && !absl::IsNotFound(where.status())) return done(where.status());
            done(directory_->Explain(target, where.ok() ? &*where : nullptr));
          });
}

}  // namespace quern::cluster
