#include "control_plane/home_states.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "control_plane/node_guards.h"
#include "options/environment.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/shutdown.h"
#include "quern/runtime/system.h"

namespace quern::internal {
namespace {

StatusOr<std::vector<StoredState>> ListKind(StateCatalog& catalog, const std::string& kind,
                                            Duration timeout) {
  std::vector<StoredState> states;
  const Status listed = catalog.ForEach(kind, timeout, [&](const StoredState& state) {
    states.push_back(state);
    return absl::OkStatus();
  });
  if (!listed.ok()) return listed;
  return states;
}

// Repeats the flush until it succeeds. A store that has ended never calls back.
void FlushUntilDone(datacenter::HomeStateStore& store, const std::function<void()>& done) {
  store.FlushAll([&store, done](const Status& flushed) {
    flushed.ok() ? done() : FlushUntilDone(store, done);
  });
}

}  // namespace

HomeStates::~HomeStates() {
  if (store_ != nullptr) io_->Run([this] { store_.reset(); });
}

StatusOr<StateStore*> HomeStates::Open(ControlPlaneSource& own, StateCatalog* database,
                                       ControlPlaneSource& global, NodeGuards& guards,
                                       datacenter::HomeStateStoreOptions options) {
  const StatusOr<StateStore*> states = database != nullptr ? &database->store() : own.States();
  if (!states.ok()) return states.status();
  options.own = *states;
  options.own_plane = own.StatesPlane();
  if (StateCatalog* const catalog = database != nullptr ? database : own.Catalog()) {
    auto lister = remoting::AsioIo::Start({.name = "quern-catalog", .spin = Duration::zero()});
    if (!lister.ok()) return lister.status();
    lister_ = *std::move(lister);
    options.list_own = [this, catalog](const std::string& kind, Duration timeout,
                                       const auto& done) {
      lister_->Post([=] { done(ListKind(*catalog, kind, timeout)); });
    };
  }
  const bool uses_plane = options.global_store == nullptr;
  if (uses_plane && (database != nullptr || own.IsDurable()) && !global.IsDurable()) {
    options.logger->Log(
        LogLevel::kWarn,
        "the global control plane is in memory, so grain state stays in the durable "
        "store of each datacenter, and does not follow a home that moves",
        {{"option", OptionName("global_control_plane")}});
  } else if (uses_plane && options.global == nullptr) {
    auto plane = global.Connect();
    if (!plane.ok()) return plane.status();
    connection_ = *std::move(plane);
    options.global = connection_.get();
  }
  plane_ = options.global;
  auto io = remoting::AsioIo::Start({.name = "quern-mirror"});
  if (!io.ok()) return io.status();
  io_ = *std::move(io);
  if (uses_plane && global.IsDurable()) {
    auto guard = guards.GuardGlobal(*plane_, *io_);
    if (!guard.ok()) return guard.status();
    options.global_guard = *std::move(guard);
  }
  store_ = std::make_unique<datacenter::HomeStateStore>(*io_, std::move(options));
  return store_.get();
}

Status HomeStates::Attach(System& system, Duration patience) {
  if (store_ == nullptr) return absl::OkStatus();
  store_->Attach(system);
  const auto flush = [this, &system, patience] {
    const Time now = system.clock().Now();
    return Flush(std::min(patience, std::max(StopDeadlineOf(system), now) - now));
  };
  return system.shutdown().On(ShutdownPhase::kAfterActorsStop, "copy mirrored state", flush,
                              {.on_failure = HookFailure::kSkip});
}

Status HomeStates::Flush(Duration timeout) {
  if (store_->mirror_stats().pending == 0) return absl::OkStatus();
  const auto flush = [this](const std::function<void()>& done) { FlushUntilDone(*store_, done); };
  if (cluster::RunAndWait(*io_, timeout, flush)) return absl::OkStatus();
  return absl::UnavailableError("the last saves of " +
                                std::to_string(store_->mirror_stats().pending) +
                                " grains have not reached the global control plane; they are in "
                                "the store of this datacenter, "
                                "and another of its nodes will copy them");
}

}  // namespace quern::internal
