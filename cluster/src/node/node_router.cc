#include "node/node_router.h"

#include "calls/route_flush.h"
#include "quern/cluster/actor_address.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/internal/short_text.h"
#include "quern/runtime/internal/unfinished_work.h"

namespace quern::cluster {
namespace {

// The address to which a thread has sent last. Often the next message has the same.
struct LastAddress {
  Status Set(const std::string& next) {
    return !text.empty() && quern::internal::IsSameText(text, next) ? absl::OkStatus()
                                                                    : Parse(next);
  }

  [[gnu::noinline]] Status Parse(const std::string& next) {
    // Mostly the process is the same.
    const size_t peer_bytes = text.empty() ? 0 : text.size() - parsed.path.size();
    const std::string_view peer = std::string_view(next).substr(0, peer_bytes);
    if (peer_bytes != 0 && quern::internal::IsSameText(peer, {text.data(), peer_bytes})) {
      quern::internal::Overwrite(std::string_view(next).substr(peer_bytes), &parsed.path);
      quern::internal::Overwrite(next, &text);
      return absl::OkStatus();
    }
    Status status = parsed.Assign(next);
    text = status.ok() ? std::string_view(next) : std::string_view();
    return status;
  }

  std::string text;
  ActorAddress parsed;
  GrainId target;  // for GrainCaller::NoteTellToActor()
};

// Returns true for the mailbox of a grain that ends late in a leave. The GrainCaller counts what it cannot
// pass on.
bool ReturnsInLeave(const NodeFence& fence, const GrainId& target) {
  return fence.leaves() && !quern::internal::ReturnedMessages::From(target).IsZero();
}

}  // namespace

TellResult NodeRouter::RouteGrain(const GrainId& target, RemoteMessage message) {
  if (context_.fence.IsUp() && !ReturnsInLeave(context_.fence, target)) {
    std::move(message).Fail(context_.fence.Why("call " + target.ToString()));
    return TellResult::kUnreachable;
  }
  if (!check_name_ || !IsLookUp(target, message)) return caller_.Route(target, std::move(message));
  RouteLookUp(target, std::move(message), *context_.io, *context_.options.clock, check_name_,
              [this, target](RemoteMessage checked) { caller_.Route(target, std::move(checked)); });
  return TellResult::kAccepted;
}

void NodeRouter::RouteBatch(std::vector<GrainAsk> asks) {
  if (!context_.fence.IsUp()) return caller_.RouteBatch(std::move(asks));
  for (GrainAsk& ask : asks) RouteGrain(ask.target, std::move(ask.message));
}

TellResult NodeRouter::RouteActor(const std::string& text, RemoteMessage message) {
  const quern::internal::Scratch<LastAddress> last;
  if (Status status = last->Set(text); !status.ok()) {
    std::move(message).Fail(std::move(status));
    return TellResult::kUnreachable;
  }
  const ActorAddress* const address = &last->parsed;
  if (!quern::internal::IsSameBytes(address->peer.process_id, context_.process_id)) {
    if (caller_.StopsActors(address->peer.process_id) && quern::internal::IsTellOfProgram(message))
        [[unlikely]] {
      std::move(message).Fail(absl::UnavailableError("call " + address->path + ": its node stops"));
      return TellResult::kUnreachable;
    }
    if (const GrainId& sender = message.sender().grain;
        !sender.kind.empty() && !message.expects_reply()) {
      last->target.kind.assign(1, kActorTargetMark).append(message.kind());
      last->target.key = text;
      caller_.NoteTellToActor(sender, last->target);
    }
    if (!context_.fence.evicted())
      return SendToActor(*context_.network, *address, std::move(message));
    std::move(message).Fail(context_.fence.Why("call " + address->path));
    return TellResult::kUnreachable;
  }
  return context_.port.DeliverToActor(SplitActorPath(address->path).path, std::move(message));
}

void NodeRouter::Spawn(std::string_view, std::string_view kind, std::string_view name,
                       std::string encoded_arguments, Duration timeout,
                       std::function<void(StatusOr<std::string>)> done) {
  SpawnActor({.kind = std::string(kind),
              .name = std::string(name),
              .arguments = std::move(encoded_arguments)},
             timeout, std::move(done));
}

void NodeRouter::SpawnActor(const ActorSpawn& spawn, Duration timeout,
                            std::function<void(StatusOr<std::string>)> done) {
  context_.io->Post([this, request = SpawnRequestFor(spawn), timeout, done = std::move(done)] {
    actors_.spawner().Spawn(request, timeout, [done](const StatusOr<remoting::SystemBody>& answer) {
      done(SpawnedAddress(answer));
    });
  });
}

void NodeRouter::RequestActor(ActorRequest request, Duration timeout, FoundDone done) {
  context_.io->Post([this, request = std::move(request), timeout, done = std::move(done)] {
    actors_.requests().Send(request, timeout, done);
  });
}

void NodeRouter::WatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) {
  context_.io->Post(
      [this, address, watch = std::move(watch)] { actors_.watches().Watch(address, watch); });
}

void NodeRouter::UnwatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) {
  context_.io->Post(
      [this, address, watch = std::move(watch)] { actors_.watches().Unwatch(address, watch); });
}

void NodeRouter::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  caller_.Forget(id, epoch);
  context_.io->Post([this, id, epoch] { on_deactivated_(id, epoch); });
}

}  // namespace quern::cluster
