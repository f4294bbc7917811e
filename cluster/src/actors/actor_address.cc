#include "quern/cluster/actor_address.h"

#include <array>
#include <optional>
#include <utility>

#include "actors/actor_wire.h"
#include "calls/outgoing_message.h"
#include "quern/remoting/internal/worker_lanes.h"

namespace quern::cluster {
namespace {

constexpr size_t kHexDigits = 2 * std::tuple_size_v<remoting::ProcessId>;

constexpr std::string_view kHex = "0123456789abcdef";

// The value of each hexadecimal digit, and 16 for other bytes.
constexpr std::array<uint8_t, 256> kHexValues = [] {
  std::array<uint8_t, 256> values{};
  values.fill(16);
  for (uint8_t value = 0; value < 16; ++value) values[kHex[value]] = value;
  return values;
}();

bool FromHex(std::string_view digits, remoting::ProcessId* process) {
  int all = 0;
  for (size_t i = 0; i < process->size(); ++i) {
    const int high = kHexValues[static_cast<uint8_t>(digits[2 * i])];
    const int low = kHexValues[static_cast<uint8_t>(digits[2 * i + 1])];
    (*process)[i] = static_cast<uint8_t>(high << 4 | low);
    all |= high | low;
  }
  return all < 16;
}

// Returns true if the text begins as LocalActor::ToString() does: "/" or ".17/".
bool IsLocalPath(std::string_view text) {
  if (!text.starts_with('.')) return text.starts_with('/');
  size_t end = 1;
  while (end < text.size() && text[end] >= '0' && text[end] <= '9') ++end;
  return end < text.size() && text[end] == '/';
}

}  // namespace

std::string ActorAddress::ToString() const {
  return peer.address + "#" + ToHex(peer.process_id) + path;
}

StatusOr<ActorAddress> ActorAddress::Parse(std::string_view text) {
  ActorAddress address;
  if (Status status = address.Assign(text); !status.ok()) return status;
  return address;
}

Status ActorAddress::Assign(std::string_view text) {
  const size_t hash = text.find('#');
  if (hash == std::string_view::npos || text.size() < hash + 1 + kHexDigits ||
      !FromHex(text.substr(hash + 1), &peer.process_id)) {
    return absl::InvalidArgumentError("not an actor address: " + std::string(text));
  }
  peer.address = text.substr(0, hash);
  path = text.substr(hash + 1 + kHexDigits);
  return absl::OkStatus();
}

// The names of actors may contain an '@', too.
ActorPath SplitActorPath(std::string_view wire_path) {
  const size_t at = IsLocalPath(wire_path) ? std::string_view::npos : wire_path.find('@');
  if (at == std::string_view::npos) return {"", wire_path};
  return {wire_path.substr(0, at), wire_path.substr(at + 1)};
}

Status WhyNotSent(const std::string& what, size_t bytes, TellResult sent,
                  const remoting::PeerAddress& peer, size_t bytes_max) {
  if (bytes > bytes_max) {
    return WithReason(absl::InvalidArgumentError(
                          what + ": " + std::to_string(bytes) +
                          " bytes, and a message has at most " + std::to_string(bytes_max) +
                          "; use a stream, or raise wire.message_bytes_max (up to 64 MiB)"),
                      Reason::kMessageTooLarge);
  }
  const std::string to = peer.address.empty() ? "the client" : peer.address;
  if (sent == TellResult::kFull) {
    return absl::ResourceExhaustedError(what + ": too many earlier messages to " + to +
                                        " are not handled yet; slow down, or raise "
                                        "wire.receiver_messages_max or wire.receiver_bytes_max");
  }
  const std::string cause = peer.address.empty() ? ", which is not connected to this node" : "";
  return absl::UnavailableError(what + ": cannot reach " + to + cause);
}

TellResult SendToActor(remoting::Network& network, const ActorAddress& address,
                       RemoteMessage message) {
  OutgoingMessage out(network, message);
  const bool has_kind = !IsLocalPath(address.path) && !SplitActorPath(address.path).kind.empty();
  out.SetActor(has_kind ? std::nullopt : std::optional(message.kind()), address.path);
  if (!message.expects_reply()) return out.Tell(address.peer, message);
  if (!out.encoded().ok()) {
    std::move(message).Fail(out.encoded());
    return TellResult::kUnreachable;
  }
  remoting::AskDirectly(network, address.peer, out.wire(),
                        [held = std::move(message)](remoting::UserReply& reply) mutable {
                          if (reply.status.ok())
                            return std::move(held).Complete(reply.body, reply.sender);
                          std::move(held).Fail(reply.status);
                        });
  return TellResult::kAccepted;
}

void SendActorRequest(remoting::Network& network, ActorRequest request, Duration timeout,
                      ActorRouter::FoundDone done) {
  const StatusOr<ActorAddress> address = ActorAddress::Parse(request.actor);
  if (!address.ok()) return done(address.status());
  request.actor = SplitActorPath(address->path).path;
  network.CallSystem(
      address->peer, ToBody(request), timeout,
      [peer = address->peer, done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
        StatusOr<FoundActor> found = ReadFoundActor(answer);
        if (found.ok()) found->actor = ActorAddress{peer, found->actor}.ToString();
        done(std::move(found));
      });
}

remoting::SystemBody SpawnRequestFor(const ActorSpawn& spawn) {
  SpawnOrder order;
  order.request.set_kind(spawn.kind);
  order.request.set_name(spawn.name);
  order.request.set_arguments(spawn.arguments);
  order.request.set_node_id(spawn.node);
  order.request.set_role(spawn.role);
  if (spawn.options != nullptr) order.options = *spawn.options;
  return ToBody(order);
}

StatusOr<std::string> SpawnedAddress(const StatusOr<remoting::SystemBody>& answer) {
  if (!answer.ok()) return answer.status();
  v1::SpawnReply reply;
  if (!reply.ParseFromString(answer->bytes)) return absl::DataLossError("spawn: malformed reply");
  const remoting::PeerAddress peer{reply.address(), ProcessIdFromBytes(reply.process_id())};
  const std::string path(SplitActorPath(reply.path()).path);
  return ActorAddress{peer, LocalActor{path, reply.actor_id()}.ToString()}.ToString();
}

}  // namespace quern::cluster
