#include "actors/actor_wire.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/cluster/protocol_message.h"
#include "quern/remoting/limits.h"

namespace quern::cluster {
namespace {

template <typename M>
StatusOr<M> Parse(const remoting::SystemBody& body) {
  M message;
  if (message.ParseFromString(body.bytes)) return message;
  return absl::DataLossError("malformed " + body.type);
}

// A name longer than that of the target of a message would be useless.
Status CheckActor(const std::string& actor, bool with_id) {
  if (actor.size() > remoting::limits::kActorPathBytesMax) {
    return absl::InvalidArgumentError(
        "the path of an actor has " + std::to_string(actor.size()) + " bytes, and at most " +
        std::to_string(remoting::limits::kActorPathBytesMax) + " are allowed");
  }
  const std::optional<LocalActor> parsed = LocalActor::Parse(actor);
  if (parsed.has_value() && (parsed->id != 0 || !with_id)) return absl::OkStatus();
  return absl::InvalidArgumentError("\"" + actor + "\" is not " +
                                    (with_id ? "an actor with an id" : "the path of an actor"));
}

uint64_t ToMicros(Duration duration) {
  const auto micros = std::chrono::duration_cast<std::chrono::microseconds>(duration).count();
  return static_cast<uint64_t>(std::max<int64_t>(micros, 0));
}

Duration FromMicros(uint64_t micros) {
  constexpr auto kMax = std::chrono::duration_cast<std::chrono::microseconds>(Duration::max());
  return std::chrono::microseconds(std::min(micros, static_cast<uint64_t>(kMax.count())));
}

// Functions and objects do not travel; the host has its own.
void WriteOptions(const SpawnOptions& options, v1::SpawnOptions* out) {
  using Kind = MailboxOptions::Kind;
  const MailboxOptions& mailbox = options.mailbox;
  const bool has_function = mailbox.priority || mailbox.custom;
  const bool bounded =
      mailbox.kind == Kind::kBounded || (mailbox.kind == Kind::kUnbounded && mailbox.capacity != 0);
  out->set_start_tries(static_cast<uint32_t>(std::max(options.start_tries, 0)));
  out->set_start_timeout_us(ToMicros(options.start_timeout));
  out->set_passivate_after_us(ToMicros(options.passivate_after));
  out->set_passivate_after_messages(options.passivate_after_messages);
  if (!has_function && (bounded || mailbox.kind == Kind::kFair)) {
    out->set_mailbox(bounded ? 1 : 2);
    out->set_mailbox_when_full(static_cast<uint32_t>(mailbox.when_full));
    out->set_mailbox_capacity(mailbox.capacity);
  }
  out->set_stash_capacity(options.stash_capacity);
  out->set_reentrancy(static_cast<uint32_t>(options.reentrancy));
  out->set_asks_in_flight_max(options.asks_in_flight_max);
  out->set_dispatcher(options.dispatcher);
  out->set_profile(options.profile);
}

StatusOr<SpawnOptions> ReadOptions(const v1::SpawnOptions& wire) {
  const bool known = wire.mailbox() <= 2 && wire.reentrancy() <= 2 && wire.mailbox_when_full() <= 2;
  if (!known || wire.start_tries() > INT32_MAX) {
    return absl::InvalidArgumentError("an option of the spawn is unknown to this version");
  }
  SpawnOptions options;
  options.start_tries = static_cast<int>(wire.start_tries());
  options.start_timeout = FromMicros(wire.start_timeout_us());
  options.passivate_after = FromMicros(wire.passivate_after_us());
  options.passivate_after_messages = wire.passivate_after_messages();
  if (wire.mailbox() == 1) {
    options.mailbox =
        BoundedMailbox(wire.mailbox_capacity(), static_cast<WhenFull>(wire.mailbox_when_full()));
  } else if (wire.mailbox() == 2) {
    options.mailbox = FairMailbox(wire.mailbox_capacity());
  }
  options.stash_capacity = wire.stash_capacity();
  options.reentrancy = static_cast<Reentrancy>(wire.reentrancy());
  options.asks_in_flight_max = wire.asks_in_flight_max();
  options.dispatcher = wire.dispatcher();
  options.profile = wire.profile();
  return options;
}

}  // namespace

ActorMessage ActorMessageOf(const std::string& type) {
  if (type == v1::SpawnRequest::descriptor()->full_name() ||
      type == v1::SpawnWithOptionsRequest::descriptor()->full_name()) {
    return ActorMessage::kSpawn;
  }
  if (type == v1::ActorRequest::descriptor()->full_name()) return ActorMessage::kRequest;
  if (type == v1::ActorWatchRequest::descriptor()->full_name()) return ActorMessage::kWatch;
  if (type == v1::ActorsEnded::descriptor()->full_name()) return ActorMessage::kEnded;
  return ActorMessage::kOther;
}

// ---- Requests

remoting::SystemBody ToBody(const ActorRequest& request) {
  v1::ActorRequest wire;
  // The values of the enum are those of the message, which begin at 1.
  wire.set_order(static_cast<v1::ActorRequest::Order>(static_cast<int>(request.order) + 1));
  wire.set_actor(request.actor);
  for (const std::string& message : request.messages) wire.add_messages(message);
  return Pack(wire);
}

StatusOr<ActorRequest> ReadActorRequest(const remoting::SystemBody& body) {
  const StatusOr<v1::ActorRequest> wire = Parse<v1::ActorRequest>(body);
  if (!wire.ok()) return wire.status();
  const int order = static_cast<int>(wire->order()) - 1;
  if (order < 0 || order > static_cast<int>(ActorRequest::Order::kResume)) {
    return absl::UnimplementedError("unknown request about an actor");
  }
  if (Status valid = CheckActor(wire->actor(), /*with_id=*/false); !valid.ok()) return valid;
  if (static_cast<size_t>(wire->messages_size()) > kFindMessagesMax) {
    return absl::InvalidArgumentError("the request names " + std::to_string(wire->messages_size()) +
                                      " message types, and at most " +
                                      std::to_string(kFindMessagesMax) + " are allowed");
  }
  return ActorRequest{.order = static_cast<ActorRequest::Order>(order),
                      .actor = wire->actor(),
                      .messages = {wire->messages().begin(), wire->messages().end()}};
}

remoting::SystemBody ToBody(const FoundActor& found) {
  v1::ActorReply wire;
  wire.set_actor(found.actor);
  wire.set_kind(found.kind);
  return Pack(wire);
}

StatusOr<FoundActor> ReadFoundActor(const StatusOr<remoting::SystemBody>& answer) {
  const StatusOr<v1::ActorReply> wire = Unpack<v1::ActorReply>(answer);
  if (!wire.ok()) return wire.status();
  if (Status valid = CheckActor(wire->actor(), /*with_id=*/true); !valid.ok()) return valid;
  return FoundActor{.actor = wire->actor(), .kind = wire->kind()};
}

// ---- Watches

remoting::SystemBody ToBody(const WatchOrder& order) {
  v1::ActorWatchRequest wire;
  wire.set_actor(order.actor);
  wire.set_end(order.ends);
  return Pack(wire);
}

StatusOr<WatchOrder> ReadWatchOrder(const remoting::SystemBody& body) {
  const StatusOr<v1::ActorWatchRequest> wire = Parse<v1::ActorWatchRequest>(body);
  if (!wire.ok()) return wire.status();
  if (Status valid = CheckActor(wire->actor(), /*with_id=*/true); !valid.ok()) return valid;
  return WatchOrder{.actor = wire->actor(), .ends = wire->end()};
}

remoting::SystemBody ToBody(WatchState state) {
  v1::ActorWatchReply wire;
  wire.set_state(state == WatchState::kWatched ? v1::ActorWatchReply::STATE_WATCHED
                 : state == WatchState::kEnded ? v1::ActorWatchReply::STATE_ENDED
                                               : v1::ActorWatchReply::STATE_TOO_MANY);
  return Pack(wire);
}

StatusOr<WatchState> ReadWatchState(const StatusOr<remoting::SystemBody>& answer) {
  const StatusOr<v1::ActorWatchReply> wire = Unpack<v1::ActorWatchReply>(answer);
  if (!wire.ok()) return wire.status();
  switch (wire->state()) {
    case v1::ActorWatchReply::STATE_WATCHED:
      return WatchState::kWatched;
    case v1::ActorWatchReply::STATE_ENDED:
      return WatchState::kEnded;
    case v1::ActorWatchReply::STATE_TOO_MANY:
      return WatchState::kTooMany;
    default:
      return absl::DataLossError("unknown answer to a watch");
  }
}

remoting::SystemBody EndedBody(const std::vector<std::string>& actors) {
  v1::ActorsEnded wire;
  for (const std::string& actor : actors) wire.add_actors(actor);
  return Pack(wire);
}

StatusOr<std::vector<std::string>> ReadEnded(const remoting::SystemBody& body) {
  const StatusOr<v1::ActorsEnded> wire = Parse<v1::ActorsEnded>(body);
  if (!wire.ok()) return wire.status();
  if (static_cast<size_t>(wire->actors_size()) > kActorsEndedMax) {
    return absl::InvalidArgumentError("too many ended actors in one message");
  }
  return std::vector<std::string>(wire->actors().begin(), wire->actors().end());
}

remoting::SystemBody EndedReply() { return Pack(v1::ActorsEndedReply()); }

// ---- Spawns

// Without options and a role, older nodes understand the request, too.
remoting::SystemBody ToBody(const SpawnOrder& order) {
  v1::SpawnWithOptionsRequest wire;
  WriteOptions(order.options, wire.mutable_options());
  if (wire.options().ByteSizeLong() == 0 && order.request.role().empty()) {
    return Pack(order.request);
  }
  *wire.mutable_spawn() = order.request;
  return Pack(wire);
}

StatusOr<SpawnOrder> ReadSpawnOrder(const remoting::SystemBody& body) {
  if (body.type == v1::SpawnRequest::descriptor()->full_name()) {
    StatusOr<v1::SpawnRequest> request = Parse<v1::SpawnRequest>(body);
    if (!request.ok()) return request.status();
    return SpawnOrder{.request = *std::move(request), .options = {}};
  }
  const StatusOr<v1::SpawnWithOptionsRequest> wire = Parse<v1::SpawnWithOptionsRequest>(body);
  if (!wire.ok()) return wire.status();
  StatusOr<SpawnOptions> options = ReadOptions(wire->options());
  if (!options.ok()) return options.status();
  return SpawnOrder{.request = wire->spawn(), .options = *std::move(options)};
}

}  // namespace quern::cluster
