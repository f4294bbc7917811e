#include "quern/cluster/name_check.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/name.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

constexpr Duration kCheckTimeoutMax = std::chrono::seconds(30);

}  // namespace

Status NameIsFree(const GrainId& id) {
  return absl::NotFoundError("the " + std::string(quern::internal::ActorKindOf(id.kind)) +
                             " named \"" + id.key + "\" does not exist");
}

// The check ends a little before the ask does, so that the asker learns why it has failed.
void RouteLookUp(const GrainId& target, RemoteMessage message, Executor& executor, Clock& clock,
                 NameCheck check, std::function<void(RemoteMessage)> route) {
  const Time now = clock.Now();
  const Duration left = std::clamp(message.deadline(), now, now + kCheckTimeoutMax) - now;
  const auto held = std::make_shared<RemoteMessage>(std::move(message));
  const auto checked = [held, name = target.key, route = std::move(route)](Status status) {
    if (absl::IsNotFound(status))
      status = quern::internal::WithCause(status, quern::internal::ErrorCause::kNoNamedActor, name);
    status.ok() ? route(std::move(*held)) : std::move(*held).Fail(std::move(status));
  };
  executor.Post([target, deadline = TimeAfter(now, left - left / 10), check = std::move(check),
                 checked] { check(target, deadline, checked); });
}

remoting::SystemBody NameRequestFor(const GrainId& id) {
  v1::NameRequest request;
  ToProto(id, request.mutable_grain());
  return Pack(request);
}

// A node that refuses the request has no claims, or refuses the look-up as well.
Status ReadNameReply(const GrainId& id, const StatusOr<remoting::SystemBody>& answer) {
  if (absl::IsPermissionDenied(answer.status())) return absl::OkStatus();
  const StatusOr<v1::NameReply> reply = Unpack<v1::NameReply>(answer);
  return reply.ok() && reply->is_free() ? NameIsFree(id) : reply.status();
}

}  // namespace quern::cluster
