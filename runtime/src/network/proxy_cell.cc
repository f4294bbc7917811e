#include "network/proxy_cell.h"

#include <compare>
#include <exception>
#include <utility>

#include <xxhash.h>

#include "base/describe_exception.h"
#include "cell/mailbox_cell.h"
#include "messaging/envelope_extra.h"
#include "network/remote_watch.h"
#include "network/router_call.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/logger.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

void StampEnvelope(Envelope& envelope, const WireEntry* wire) {
  EnvelopeExtra& extra = ExtraOf(envelope);
  extra.wire = wire;
  if (Turn* turn = CurrentTurn(); turn != nullptr) turn->cell->FillSender(&extra.sender);
}

[[gnu::cold]] void LogNotSent(const Cell& target, const std::exception_ptr& thrown) {
  const Status why = DescribeException(thrown, "its Codec or the home rule");
  target.services().logger().Log(LogLevel::kError, "a message was not sent",
                                 {{"target", target.Path()}, {"why", why.ToString()}});
}

// Marks the ids of proxies. Other cells have small consecutive numbers.
constexpr uint64_t kProxyMark = uint64_t{1} << 63;

}  // namespace

ProxyCell::ProxyCell(NetworkServices& services, const WireTable* wire, uint64_t hash)
    : Cell(hash | kProxyMark), services_(services), wire_(wire) {
  services_.AddRef();
}

std::strong_ordering CompareProxies(const Cell& a, const Cell& b) {
  if (&a.services() != &b.services()) {
    return reinterpret_cast<uintptr_t>(&a.services()) <=>
           reinterpret_cast<uintptr_t>(&b.services());
  }
  return a.Path() <=> b.Path();
}

ProxyCell::~ProxyCell() { services_.Release(); }

TellResult ProxyCell::Post(Envelope* envelope) {
  if (services_.stopped()) {
    DropEnvelope(envelope, services_.Refused(StopError(Path() + ": the system has stopped")));
    return TellResult::kStopped;
  }
  // The handler's batched tells may be meant for the same receiver.
  if (Worker* worker = Worker::Current(); worker != nullptr && envelope->is_ask())
    worker->tells().End();
  StampEnvelope(*envelope, wire_->Find(*envelope));
  envelope->extra->target = CellPtr<Cell>::Share(this);
  // The Codec or a home rule may throw. The RemoteMessage then fails its message as it is destroyed.
  TellResult result = TellResult::kUnreachable;
  const std::exception_ptr thrown = Caught([&] { result = Route(RemoteMessage(envelope)); });
  if (thrown != nullptr) [[unlikely]] {
    LogNotSent(*this, thrown);
  }
  return result;
}

RemoteActorCell::RemoteActorCell(NetworkServices& services, const WireTable* wire, std::string kind,
                                 std::string address)
    : ProxyCell(services, wire,
                XXH3_64bits_withSeed(address.data(), address.size(), SeedOf(services))),
      kind_(std::move(kind)),
      address_(std::move(address)) {}

std::vector<std::string> RemoteActorCell::MessageNames() const {
  std::vector<std::string> names;
  names.reserve(wire()->count);
  for (uint16_t i = 0; i < wire()->count; ++i) names.emplace_back(wire()->entries[i].type_name());
  return names;
}

CellPtr<Cell> RemoteActorCell::ProxyOf(const FoundActor& actor) const {
  auto& network = static_cast<NetworkServices&>(services());
  return CellPtr<Cell>::Adopt(new RemoteActorCell(network, wire(), actor.kind, actor.actor));
}

// Nothing waits for the answer, so the log is the only place for an error.
void RemoteActorCell::RequestStop() {
  auto& network = static_cast<NetworkServices&>(services());
  const RouterSlot::Use router = network.router().Enter();
  if (!router) return;
  const auto answered = [self = CellPtr<Cell>::Share(this)](const StatusOr<FoundActor>& answer) {
    CellServices& services = self->services();
    if (answer.ok() || services.stopped()) return;
    services.logger().Log(LogLevel::kWarn, "an actor on another node may not have been stopped",
                          {{"actor", self->Path()}, {"why", answer.status().ToString()}});
  };
  router->RequestActor({.order = ActorRequest::Order::kStop, .actor = address_},
                       network.options().default_ask_timeout, answered);
}

Status RemoteActorCell::StopAndWait(Duration timeout) { return StopElsewhere(*this, timeout); }

Status RemoteActorCell::Request(LifeOrder order) {
  using Order = ActorRequest::Order;
  const Order request = order == LifeOrder::kRestart   ? Order::kRestart
                        : order == LifeOrder::kSuspend ? Order::kSuspend
                                                       : Order::kResume;
  auto& network = static_cast<NetworkServices&>(services());
  const Duration timeout = network.options().default_ask_timeout;
  return AwaitRouter<FoundActor>(
             network, "restart or suspend " + address_ + ": ", RouterDeadline(network, timeout),
             [&](MessageRouter& router, ActorRouter::FoundDone done) {
               router.RequestActor({.order = request, .actor = address_}, timeout, std::move(done));
             })
      .status();
}

TellResult RemoteActorCell::Route(RemoteMessage message) {
  const RouterSlot::Use router = static_cast<NetworkServices&>(services()).router().Enter();
  if (!router) {
    std::move(message).Fail(absl::UnavailableError(address_ + ": no network is installed"));
    return TellResult::kUnreachable;
  }
  return router->RouteActor(address_, std::move(message));
}

}  // namespace quern::internal
