#include "quern/runtime/system.h"

#include <system_error>

#include "actor/actor_cell.h"
#include "cell/dead_letters.h"
#include "grain/grain_host.h"
#include "network/codec_scope.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/await_call.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/internal/store_front.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/log_levels.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/network_port.h"
#include "scheduler/callback_wait.h"
#include "scheduler/scheduler.h"
#include "system/actor_listing.h"
#include "system/given_logger.h"
#include "system/signals.h"
#include "system/system_core.h"

namespace quern {
namespace {

using Caller = internal::SystemCore::StopCaller;

// Links these functions into every program with a System. Libraries that also work without one, such
// as gossip, refer to them weakly, and a weak reference takes nothing from an archive.
[[gnu::used]] constexpr auto kLinksAwaitCall = &internal::AwaitCall;
[[gnu::used]] constexpr auto kLinksRuntimeWaits = &internal::WaitsOfCaller;

}  // namespace

System::System(std::string_view name) : System(SystemOptions{.name = std::string(name)}) {}

StatusOr<std::unique_ptr<System>> System::Start(SystemOptions options) {
  if (Status valid = options.Validate(); !valid.ok()) return valid;
  try {
    return std::make_unique<System>(std::move(options));
  } catch (const std::system_error&) {  // from std::thread
    return internal::NoThreadFor("the system's workers");
  }
}

System::System(SystemOptions options) : core_(internal::SystemCore::Start(std::move(options))) {
  core_->SetSystem(this);
  internal::CatchSignalsOfInit();
}

System::~System() {
  const Caller caller = core_->CallerOfStop();
  // The process is ending or forked; its memory is not reclaimed.
  if (caller == Caller::kLeft) return;
  if (caller != Caller::kOutside) {
    const std::string why(core_->CannotWait("the destructor of System").message());
    internal::CheckFailed(__FILE__, __LINE__, why.c_str());
  }
  core_->StopBy(kNever).IgnoreError();
  core_->service_table().Destroy();
  core_->Release();
}

NetworkPort& System::network_port() { return core_->network_port(); }

void System::Stop() {
  const Caller caller = core_->CallerOfStop();
  if (caller == Caller::kLeft) return;
  if (caller == Caller::kOutside) {
    core_->StopBy(kNever).IgnoreError();  // failures of hooks have been logged
    return;
  }
  core_->RequestStop();
  if (!core_->FirstStopInside()) return;
  logger().Log(LogLevel::kError, "Stop() cannot wait here, so it has only requested the stop",
               {{"why", std::string(core_->CannotWait("Stop()").message())}});
}

Status System::StopWithin(Duration timeout) {
  if (core_->CallerOfStop() != Caller::kOutside) {
    return core_->CannotWait("StopWithin()");
  }
  return core_->StopBy(TimeAfter(core_->clock().Now(), timeout));
}

void System::CatchSignals() { internal::CatchSignals(); }
Status System::RunUntilSignal() { return internal::RunUntilSignal(*this); }

void System::RequestStop() { core_->RequestStop(); }

Shutdown& System::shutdown() { return core_->shutdown(); }
const Extensions& System::extensions() const { return core_->options().extensions; }

MetricsSnapshot System::Metrics() const {
  MetricsSnapshot snapshot = internal::CollectMetrics(*core_);
  if (core_->forked()) return snapshot;  // a thread of the parent may have held a service's lock
  for (const SystemService* service : core_->service_table().All()) service->AddMetrics(snapshot);
  return snapshot;
}

Duration System::uptime() const { return core_->uptime(); }

ActorPage System::ListActors(const ListOptions& options) const {
  const internal::CellPtr<internal::ActorNode> root = core_->SharedRoot();
  return root ? internal::ListActors(*root, options) : ActorPage();
}

Status System::Kill(std::string_view path) {
  if (path.empty() || path == "/")
    return absl::InvalidArgumentError("kill /: the root cannot be killed; use Stop()");
  StatusOr<internal::CellPtr<internal::Cell>> cell = internal::FindActor(core_, path, nullptr, 0);
  if (!cell.ok()) return cell.status();
  (*cell)->RequestStop();
  return absl::OkStatus();
}

Status System::WaitUntilStopping() {
  const Caller caller = core_->CallerOfStop();
  if (caller == Caller::kHandler || caller == Caller::kLeft) {
    return core_->CannotWait("WaitUntilStopping()");
  }
  return core_->WaitUntilStopping();
}

EventStream& System::events() const { return core_->events(); }
GrainPage System::ListGrains(const GrainListOptions& options) const {
  return core_->grain_host().List(options);
}
size_t System::CountGrains(std::string_view kind) const { return core_->grain_host().Count(kind); }
Clock& System::clock() const { return core_->clock(); }
Logger& System::logger() const {
  const auto* const given = core_->options().extensions.Find<internal::GivenLogger>();
  return given != nullptr ? *given->logger : core_->logger();
}
const std::string& System::name() const { return core_->options().name; }
int System::workers() const { return static_cast<int>(core_->scheduler().worker_count()); }
uint64_t System::dead_letters() const { return core_->dead_letters().count(); }
uint64_t System::dead_letters(DeadLetterReason reason) const {
  return core_->dead_letters().count(reason);
}
std::vector<DeadLetter> System::RecentDeadLetters() const { return core_->dead_letters().Recent(); }
uint64_t System::late_replies() const { return core_->asks().late(); }
void System::WaitUntilQuiet() {
  if (!core_->forked()) core_->schedulers().WaitUntilQuiet();
}

LogLevels& LogLevelsOf(System& system) {
  LogLevels* levels = system.core()->options().extensions.Find<LogLevels>();
  if (levels == nullptr) {
    internal::CheckFailed(__FILE__, __LINE__, system.core()->ForeignError().ToString().c_str());
  }
  return *levels;
}

SystemService& internal::ServiceOf(System& system, const void* type,
                                   SystemService* (*make)(System&)) {
  return system.core()->service_table().Get(type, [&] { return make(system); });
}

System* internal::SystemOf(const Cell& cell) {
  return cell.services().stopped() ? nullptr : &cell.services().system();
}

Time internal::StopDeadlineOf(const System& system) { return system.core()->stop_deadline(); }
Random& internal::RandomOf(const System& system) { return system.core()->random(); }

bool internal::UpgradeIsFinal(const System& system) { return system.core()->upgrade_is_final(); }

bool internal::AwaitCallIn(System& system, Time deadline,
                           const std::function<void(std::function<void()>)>& arm) {
  CallbackWait<bool> wait(system.core());
  arm([callback = wait.callback()] { callback(true); });
  return wait.Wait(deadline, /*cancellable=*/true) != Waiter::Outcome::kCancelled;
}

StateStore& internal::StateStoreOf(const System& system) {
  return *system.core()->options().state_store;
}

void internal::SetKindStoreHook(System& system, KindStoreHook hook) {
  system.core()->grain_kinds().SetStoreHook(std::move(hook));
}

void internal::DecodeFor(const System& system, absl::FunctionRef<void()> decode) {
  const CodecScope scope(*system.core());
  decode();
}

}  // namespace quern
