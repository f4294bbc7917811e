#include "node/member_router.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "quern/cluster/node_extension.h"
#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

constexpr Duration kInspectTimeoutMax = std::chrono::seconds(30);

}  // namespace

MemberRouter::MemberRouter(NodeContext& context, GrainCaller& caller, RemoteActors& actors,
                           EndOfActivation on_deactivated,
                           const std::unique_ptr<GrainDirectory>& directory)
    : NodeRouter(context, caller, actors, std::move(on_deactivated)),
      node_(context),
      directory_(directory),
      grains_(caller),
      inspect_([this](const GrainId& id, Time deadline, const GrainDirectory::LocateDone& done) {
        if (node_.options.extension == nullptr) return InspectInCluster(id, deadline, done);
        node_.options.extension->Inspect(id, deadline, done);
      }) {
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
  return grains_.RouteIfActive(target, std::move(message), &inspect_);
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
