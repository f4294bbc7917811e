#include "system/system_network_port.h"

#include <memory>
#include <utility>

#include "actor/actor_cell.h"
#include "base/describe_exception.h"
#include "grain/grain_host.h"
#include "messaging/envelope_extra.h"
#include "network/codec_scope.h"
#include "network/hosted_options.h"
#include "network/sender_fence.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/interrupted_tell.h"
#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/system.h"
#include "system/actor_refs.h"
#include "system/inbound_message.h"
#include "system/system_core.h"

namespace quern::internal {

HomeGate& HomeGate::Of(System& system) { return system.core()->home_gate(); }

void SystemNetworkPort::SetRouter(MessageRouter* router) { core_.router().Set(router); }

void SystemNetworkPort::SetProcessAddress(std::string process) {
  core_.own_addresses().Add(std::move(process));
}

std::vector<std::string> SystemNetworkPort::HostedKinds() const {
  std::vector<std::string> kinds = core_.grain_kinds().Names();
  for (std::string& kind : core_.actor_kinds().Names()) kinds.push_back(std::move(kind));
  return kinds;
}

bool SystemNetworkPort::Hosts(std::string_view kind) const {
  return core_.grain_kinds().Find(kind) != nullptr || core_.actor_kinds().Find(kind).has_value();
}

StatusOr<RemoteMessage> SystemNetworkPort::Decode(InboundMessage inbound) {
  const StatusOr<InboundType> type = FindInboundType(core_, inbound.kind, inbound.type_name);
  if (!type.ok()) return type.status();
  if (Status fresh = core_.sender_epochs().Check(inbound.sender); !fresh.ok()) return fresh;
  ArrivedMessage arrived{inbound.kind,   inbound.type_name,  inbound.body,    inbound.deadline,
                         inbound.sender, inbound.call_chain, inbound.headers, inbound.asker};
  arrived.layouts = inbound.layouts;
  if (inbound.on_reply) arrived.on_reply = std::move(inbound.on_reply);
  return DecodeInbound(core_, *type, arrived);
}

void SystemNetworkPort::Activate(const GrainId& id, const Epoch& epoch,
                                 std::function<void(StatusOr<ActivationInfo>)> done) {
  core_.grain_host().Activate(id, epoch, std::move(done));
}

GrainDelivery SystemNetworkPort::DeliverToGrain(const GrainId& id,
                                                const std::optional<Epoch>& expected,
                                                RemoteMessage& message, DirectDelivery direct) {
  return core_.grain_host().DeliverToGrain(id, expected, message, direct);
}

bool SystemNetworkPort::IsFull(const GrainId& id) {
  const CellPtr<Activation> activation = core_.grain_host().Find(id);
  const PolicyMailbox* mailbox = activation ? activation->policy_mailbox() : nullptr;
  return mailbox != nullptr &&
         mailbox->counts().queued >= activation->kind().options.mailbox_capacity;
}

void SystemNetworkPort::RevokeDirect(const GrainId& id) { core_.grain_host().RevokeDirect(id); }

void SystemNetworkPort::Deactivate(const GrainId& id, Status why) {
  (void)core_.grain_host().Deactivate(id, std::move(why));
}

std::vector<ActivationInfo> SystemNetworkPort::Activations() const {
  return core_.grain_host().Activations();
}

TellResult SystemNetworkPort::DeliverToActor(std::string_view path, RemoteMessage message) {
  if (core_.stopping()) {
    // Tell() has already returned kAccepted on the other node.
    const EnvelopeExtra* const extra = FindExtra(*message.get());
    if (IsTellOfProgram(message) && extra != nullptr && extra->receiver() != nullptr) {
      core_.events().Publish(LateTell{});
    }
    std::move(message).Fail(StopError(std::string(path) + ": the system is stopping"));
    return TellResult::kStopped;
  }
  const std::optional<LocalActor> actor = LocalActor::Parse(path);
  const CellPtr<Cell> cell = !actor.has_value() ? CellPtr<Cell>() : FindLocal(core_, *actor);
  if (cell) return PostFenced(core_.sender_epochs(), *cell, std::move(message));
  const bool has_stopped = actor.has_value() && actor->id != 0;
  std::move(message).Fail(has_stopped ? StopError(actor->path + " has stopped", actor->path)
                                      : absl::NotFoundError("no actor at " + std::string(path)));
  return TellResult::kStopped;
}

void SystemNetworkPort::SpawnHosted(std::string_view kind, std::string_view name,
                                    std::string encoded_arguments,
                                    std::function<void(StatusOr<std::string>)> done) {
  StatusOr<LocalActor> actor = SpawnActor({.kind = std::string(kind),
                                           .name = std::string(name),
                                           .arguments = std::move(encoded_arguments)});
  if (!actor.ok()) return done(actor.status());
  done(std::move(actor->path));
}

StatusOr<LocalActor> SystemNetworkPort::SpawnActor(const ActorSpawn& spawn) {
  const auto hosted = core_.actor_kinds().Find(spawn.kind);
  if (!hosted.has_value()) {
    return absl::NotFoundError("actor kind " + spawn.kind + " is not hosted here");
  }
  static const SpawnOptions& defaults = *new SpawnOptions;  // never destroyed, like SystemClock()
  const StatusOr<SpawnOptions> options =
      OptionsOfSpawn(*hosted->options, spawn.options == nullptr ? defaults : *spawn.options);
  if (!options.ok()) return options.status();
  const CodecScope scope(core_);  // of the arguments
  StatusOr<CellPtr<Cell>> cell;
  const std::exception_ptr thrown =
      Caught([&] { cell = hosted->spawn(&core_, spawn.name, spawn.arguments, *options); });
  if (thrown != nullptr)
    return DescribeException(thrown, "spawn " + spawn.name + ": its arguments");
  if (!cell.ok()) return cell.status();
  return LocalActor{(*cell)->Path(), (*cell)->id()};
}

// An actor that had an id and is gone has stopped; a path without an id may never have been used.
StatusOr<FoundActor> SystemNetworkPort::HandleRequest(const ActorRequest& request) {
  using Order = ActorRequest::Order;
  const std::optional<LocalActor> actor = LocalActor::Parse(request.actor);
  if (!actor.has_value()) {
    return absl::InvalidArgumentError("\"" + request.actor + "\" is not the path of an actor");
  }
  const CellPtr<Cell> cell = FindLocal(core_, *actor);
  if (!cell) {
    if (actor->id == 0 || request.order == Order::kFind) {
      return absl::NotFoundError("no actor at \"" + actor->path + "\"");
    }
    if (request.order != Order::kStop) return absl::UnavailableError(actor->path + " has stopped");
    return FoundActor{.actor = request.actor};
  }
  if (request.order == Order::kFind) return DescribeActor(core_, *cell, request.messages);
  Status status;
  if (request.order == Order::kStop) {
    cell->RequestStop();
  } else {
    status = cell->Request(request.order == Order::kRestart   ? LifeOrder::kRestart
                           : request.order == Order::kSuspend ? LifeOrder::kSuspend
                                                              : LifeOrder::kResume);
  }
  if (!status.ok()) return status;
  return FoundActor{.actor = LocalActor{cell->Path(), cell->id()}.ToString()};
}

StatusOr<bool> SystemNetworkPort::AwaitEnd(std::string_view actor, uint64_t watcher,
                                           std::function<void()> on_end) {
  const std::optional<LocalActor> watched = LocalActor::Parse(actor);
  if (!watched.has_value() || watched->id == 0) {
    return absl::InvalidArgumentError("watch \"" + std::string(actor) +
                                      "\": it is not an actor with an id");
  }
  const CellPtr<Cell> cell = FindLocal(core_, *watched);
  if (!cell) return false;
  ActorCell* const node = AsActor(cell.get());
  if (node != nullptr) return CallAtEnd(*node, {.key = watcher, .on_end = std::move(on_end)});
  return absl::FailedPreconditionError("watch " + watched->path +
                                       ": it is a router, so it is not watched");
}

void SystemNetworkPort::ForgetEnd(std::string_view actor, uint64_t watcher) {
  const std::optional<LocalActor> watched = LocalActor::Parse(actor);
  const CellPtr<Cell> cell = watched.has_value() ? FindLocal(core_, *watched) : CellPtr<Cell>();
  if (const ActorCell* node = AsActor(cell.get()); node != nullptr) ForgetCall(*node, watcher);
}

void SystemNetworkPort::SetServingUntil(Time until) { core_.lease().SetValidUntil(until); }

StatusOr<uint64_t> SystemNetworkPort::TakeSeat(NetworkSeat::Holder holder) {
  absl::MutexLock lock(&seat_mutex_);
  if (!seat_free_) {
    return absl::FailedPreconditionError(
        holder.name + ": " + seat_holder_.name +
        " is connected to this System already; stop or destroy it first, or use another System");
  }
  seat_holder_ = std::move(holder);
  seat_free_ = false;
  core_.kinds_elsewhere().Set({});
  core_.upgrade_is_final() = true;
  return ++seat_number_;
}

void SystemNetworkPort::OfferSeat(uint64_t number) {
  absl::MutexLock lock(&seat_mutex_);
  if (number == seat_number_) seat_free_ = true;
}

// The router is removed under the lock, so that this cannot remove the one that the next holder
// installs.
void SystemNetworkPort::LeaveSeat(uint64_t number) {
  absl::MutexLock lock(&seat_mutex_);
  if (number != seat_number_) return;
  if (seat_holder_.has_lease) SetServingUntil(Time::min());
  SetRouter(nullptr);
  seat_free_ = true;
}

void SystemNetworkPort::SetUpgradeIsFinal(uint64_t number, bool is_final) {
  absl::MutexLock lock(&seat_mutex_);
  if (number == seat_number_) core_.upgrade_is_final() = is_final;
}

void SystemNetworkPort::SetKindsElsewhere(uint64_t number,
                                          std::set<std::string, std::less<>> kinds) {
  absl::MutexLock lock(&seat_mutex_);
  if (number == seat_number_) core_.kinds_elsewhere().Set(std::move(kinds));
}

}  // namespace quern::internal
