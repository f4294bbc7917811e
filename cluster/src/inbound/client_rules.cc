#include "inbound/client_rules.h"

#include <string>
#include <utility>

#include "calls/reply_tickets.h"
#include "calls/route_flush.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/v1/name.pb.h"
#include "quern/remoting/internal/client_rule_check.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kAnyKind = "*";  // only a rule for all kinds allows it

using quern::internal::ActorKindOf;

// The requests about a named actor travel as messages to a grain.
std::string_view OperationOf(std::string_view type_name, bool is_ask) {
  using namespace quern::internal;
  if (type_name == kSpawnNamedType) return "spawn";
  if (type_name == kFindNamedType) return "find";
  if (type_name == kStopNamedType || type_name == kOrderNamedType) return "stop";
  return is_ask ? "ask" : "tell";
}

}  // namespace

Status ClientRules::Check(const remoting::NodeIdentity& from, std::string_view operation,
                          std::string_view kind) const {
  if (!enforced_) return absl::OkStatus();
  return remoting::CheckClientRules(
      rules_, {.role = from.client_role, .operation = operation, .kind = kind});
}

// Messages for a process go to whichever connection names its id.
Status ClientRules::CheckId(const remoting::NodeIdentity& peer, const View* view) {
  const bool is_client = peer.role == remoting::NodeRole::kClient;
  if (!is_client || view == nullptr || view->Find(peer.process_id) == nullptr) return {};
  return absl::PermissionDeniedError(peer.node_id + " is a client and has the id of a member");
}

Status ClientRules::CheckUser(const remoting::NodeIdentity& from,
                              const remoting::UserMessage& message, bool is_ask) const {
  if (!enforced_ || from.client_role.empty()) return absl::OkStatus();
  const std::string_view kind =
      message.grain.kind.empty() ? SplitActorPath(message.actor_path).kind : message.grain.kind;
  if (AsksForToken(message)) return absl::PermissionDeniedError("only a node forwards asks");
  if (IsFlush(message) && Check(from, "tell", ActorKindOf(kind)).ok()) return {};
  return Check(from, OperationOf(message.type_name, is_ask), ActorKindOf(kind));
}

bool ClientRules::AdmitClient(const remoting::NodeIdentity& from, remoting::UserMessage& message,
                              remoting::Replier& replier, Logger& logger) const {
  if (Status allowed = CheckUser(from, message, static_cast<bool>(replier)); !allowed.ok()) {
    LogRefusal(logger, from, allowed);
    remoting::UserReply refusal{.status = allowed};
    std::move(replier).Send(refusal);
    return false;
  }
  // A client hosts no grains, so it cannot be the sender of their messages.
  if (from.role == remoting::NodeRole::kClient) message.sender.grain.kind.clear();
  return true;
}

void LogRefusal(Logger& logger, const remoting::NodeIdentity& client, const Status& why) {
  logger.Log(LogLevel::kDebug, "a client was refused",
             {{"client", client.node_id}, {"why", std::string(why.message())}});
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
    const std::string_view kind = ActorKindOf(locate.grain().kind());
    const auto may = [&](std::string_view operation) { return Check(from, operation, kind).ok(); };
    const bool is_name = quern::internal::IsNamedKind(locate.grain().kind());
    if (may("tell") || (is_name && (may("spawn") || may("find") || may("stop")))) return {};
    return Check(from, "ask", kind);
  }
  v1::NameRequest name;
  if (parsed(name)) return Check(from, "find", ActorKindOf(name.grain().kind()));
  v1::ActorRequest request;
  if (parsed(request)) {
    const bool finds = request.order() == v1::ActorRequest::ORDER_FIND;
    return Check(from, finds ? "find" : "stop", kAnyKind);
  }
  if (is(v1::ActorWatchRequest())) return Check(from, "watch", kAnyKind);
  return absl::OkStatus();  // the node itself refuses other messages of clients
}

}  // namespace quern::cluster
