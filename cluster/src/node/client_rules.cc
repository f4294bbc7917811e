#include "node/client_rules.h"

#include <string>

#include "quern/cluster/actor_address.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/remoting/internal/client_rule_check.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kAnyKind = "*";  // only a rule for all kinds allows it

}  // namespace

Status ClientRules::Check(const remoting::NodeIdentity& from, std::string_view operation,
                          std::string_view kind) const {
  if (!enforced_) return absl::OkStatus();
  return remoting::CheckClientRules(
      rules_, {.role = from.client_role, .operation = operation, .kind = kind});
}

Status ClientRules::CheckUser(const remoting::NodeIdentity& from,
                              const remoting::UserMessage& message, bool is_ask) const {
  if (!enforced_ || from.client_role.empty()) return absl::OkStatus();
  const std::string_view kind =
      message.grain.kind.empty() ? SplitActorPath(message.actor_path).kind : message.grain.kind;
  return Check(from, is_ask ? "ask" : "tell", kind);
}

Status ClientRules::CheckSystem(const remoting::NodeIdentity& from,
                                const remoting::SystemBody& body) const {
  if (!enforced_ || from.client_role.empty()) return absl::OkStatus();
  const auto is = [&](const auto& message) {
    return body.type == message.descriptor()->full_name();
  };
  const auto parsed = [&](auto& message) {
    return is(message) && message.ParseFromString(body.bytes);
  };
  v1::SpawnRequest spawn;
  if (parsed(spawn)) return Check(from, "spawn", spawn.kind());
  v1::SpawnWithOptionsRequest spawn_with_options;
  if (parsed(spawn_with_options)) return Check(from, "spawn", spawn_with_options.spawn().kind());
  v1::LocateRequest locate;
  if (parsed(locate)) {
    const std::string& kind = locate.grain().kind();
    return Check(from, "tell", kind).ok() ? absl::OkStatus() : Check(from, "ask", kind);
  }
  v1::ActorRequest request;
  if (parsed(request)) {
    const bool finds = request.order() == v1::ActorRequest::ORDER_FIND;
    return Check(from, finds ? "find" : "stop", kAnyKind);
  }
  if (is(v1::ActorWatchRequest())) return Check(from, "watch", kAnyKind);
  return absl::OkStatus();  // the node itself refuses other messages of clients
}

}  // namespace quern::cluster
