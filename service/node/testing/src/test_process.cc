#include "test_process.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "assembly/assembly.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/datacenter/simulated_node.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/shutdown.h"
#include "stop/stop_limits.h"
#include "system/system_core.h"

namespace quern::testing::internal {
namespace {

constexpr int kWorkersDefault = 2;
constexpr Duration kRejoinPause = std::chrono::seconds(1);

}  // namespace

TestProcess::TestProcess(TestWorld& world, const TestStores& stores, Clock& clock,
                         ClusterNodeOptions options)
    : world_(world),
      clock_(clock),
      options_(std::move(options)),
      random_(world.NewRandom()),
      own_logger_(StderrLogger(options_.node, options_.log, options_.log_format, clock)),
      logger_(options_.system.logger != nullptr ? *options_.system.logger : *own_logger_),
      executor_(world.time().NewExecutor()),
      records_(stores.own->Connect(options_.node, *executor_)),
      leases_(stores.own->Connect(options_.node, *executor_)),
      queues_(std::make_shared<QueueConnection>(world.QueuesOf(*stores.own), *executor_)),
      states_(*records_, *executor_,
              {.cluster = options_.cluster,
               .writer = options_.node,
               .clock = &clock,
               .random = random_.get()}),
      global_(stores.global == nullptr ? nullptr
                                       : stores.global->Connect(options_.node, *executor_)),
      database_(Connect(options_.state_store, stores.own)),
      global_database_(stores.global == nullptr ? nullptr
                       : options_.region_state_store.empty()
                           ? Connect(options_.global_state_store, &stores.global->store())
                           : std::make_unique<DatabaseConnection>(
                                 world.DatabaseOfRegion(options_.region), *executor_)),
      home_states_(NewHomeStates()),
      system_(std::make_unique<System>(OptionsOfSystem())) {
  quern::internal::PrepareSystem(*system_, options_, queues_, home_states_ != nullptr);
  if (home_states_ != nullptr) home_states_->Attach(*system_);
  if (options_.system.state_store == nullptr) {
    system_->Service<cluster::internal::StoredGrains>().Use(
        {options_.cluster, database_.get(), records_.get(),
         global_database_ == nullptr ? global_.get() : nullptr, global_database_.get()});
  }
  failure_ = options_.wire.Validate();
  failure_.Update(quern::internal::HostKinds(*system_, options_));
  if (failure_.ok()) Join();
}

std::unique_ptr<DatabaseConnection> TestProcess::Connect(const std::string& url,
                                                         const cluster::EmbeddedStore* beside) {
  if (url.empty() || beside == nullptr) return nullptr;
  return std::make_unique<DatabaseConnection>(world_.DatabaseOf(*beside), *executor_);
}

std::unique_ptr<datacenter::HomeStateStore> TestProcess::NewHomeStates() {
  if (global_ == nullptr || options_.system.state_store != nullptr) return nullptr;
  auto homes = quern::internal::HomeStateOptionsFrom(options_, logger_);
  homes.own = &states_;
  homes.own_plane = records_.get();
  if (database_ != nullptr) {
    homes.own = database_.get();
    homes.list_own = std::bind_front(&DatabaseConnection::List, database_.get());
  }
  homes.global = global_.get();
  homes.global_store = global_database_.get();
  homes.clock = &clock_;
  homes.random = random_.get();
  return std::make_unique<datacenter::HomeStateStore>(*executor_, std::move(homes));
}

SystemOptions TestProcess::OptionsOfSystem() {
  SystemOptions system = options_.system;
  system.name = options_.node;
  if (system.workers == 0) system.workers = kWorkersDefault;
  system.clock = &clock_;
  system.random = random_.get();
  system.logger = &logger_;
  if (system.state_store == nullptr) system.state_store = home_states_.get();
  if (system.state_store == nullptr) system.state_store = database_.get();
  if (system.state_store == nullptr) system.state_store = &states_;
  system.step_driver = &world_.driver();
  return system;
}

datacenter::NodeOptions TestProcess::OptionsOfNode() {
  datacenter::NodeOptions node = quern::internal::NodeOptionsFrom(
      *system_, options_, {records_.get(), leases_.get(), global_.get(), home_states_.get()});
  node.cluster.clock = &clock_;
  node.cluster.random = random_.get();
  node.cluster.on_evicted = [this](const Status&) { JoinAgain(Duration::zero()); };
  return node;
}

void TestProcess::Join() {
  auto io = std::make_unique<TestIo>(world_, options_.node);
  TestIo* const kept = io.get();
  kept->BeginExclusive();
  failure_ = StartNode(std::move(io));
  if (!failure_.ok()) return;
  io_ = kept;
  io_->EndExclusive();
}

Status TestProcess::StartNode(std::unique_ptr<TestIo> io) {
  const auto joined = [this](const Status& status) { OnJoined(status); };
  if (global_ == nullptr) {
    auto node =
        cluster::StartSimulatedNode(*system_, OptionsOfNode().cluster, std::move(io), joined);
    if (!node.ok()) return node.status();
    cluster_node_ = *std::move(node);
    node_ = cluster_node_.get();
    return absl::OkStatus();
  }
  auto node = datacenter::StartSimulatedNode(*system_, OptionsOfNode(), std::move(io), joined);
  if (!node.ok()) return node.status();
  datacenter_node_ = *std::move(node);
  node_ = &datacenter_node_->cluster();
  return absl::OkStatus();
}

void TestProcess::OnJoined(const Status& status) {
  last_join_ = status;
  if (!status.ok()) return JoinAgain(kRejoinPause);
  joined_ = true;
  view_ = node_->view();
  node_->ObserveViews([this](const cluster::ViewInfo& view) { view_ = view; });
}

// Posted, because a node cannot be destroyed by its own callback. A node that fails to join may also
// report an eviction, and is replaced only once.
void TestProcess::JoinAgain(Duration pause) {
  joined_ = false;
  executor_->Post([this, pause] {
    if (!running_ || node_ == nullptr) return;
    if (in_call_ || io_->OnIoThread()) {  // the test, or a handler of gossip, waits in the node
      executor_->PostAfter(kRejoinPause, [this, pause] { JoinAgain(pause); });
      return;
    }
    DestroyNode();
    executor_->PostAfter(pause, [this] {
      if (running_) Join();
    });
  });
}

void TestProcess::AddExit() {
  if (node_ != nullptr) world_.AddExit(node_->network().identity().process_id, isolated_);
}

void TestProcess::DestroyNode() {
  AddExit();
  joined_ = false;
  if (io_ != nullptr) std::exchange(io_, nullptr)->BeginExclusive();
  node_ = nullptr;
  cluster_node_.reset();
  datacenter_node_.reset();
}

void TestProcess::Freeze(bool frozen) {
  frozen ? executor_->Freeze() : executor_->Thaw();
  if (io_ != nullptr) io_->SetPaused(frozen);
  world_.driver().SetPaused(system_->core()->scheduler(), frozen);
}

void TestProcess::SetPaused(bool paused) {
  if (!running_) return;
  paused_ = paused;
  Freeze(paused);
}

void TestProcess::Crash() {
  if (!std::exchange(running_, false)) return;
  AddExit();
  world_.network().Kill(options_.node);
  queues_->SetCutOff(true);
  Freeze(true);
}

Status TestProcess::WithNode(const std::function<Status(cluster::Node&)>& call) {
  if (!running_ || paused_ || !joined_) {
    return absl::FailedPreconditionError(options_.node + " is paused, or no member at present");
  }
  in_call_ = true;
  Status status = call(*node_);
  in_call_ = false;
  return status;
}

Status TestProcess::Stop() {
  if (!running_) return absl::OkStatus();
  SetPaused(false);
  quern::internal::ForgetFailedLastSaves(*system_);
  quern::internal::AcceptedWork work(
      *system_, {.clock = clock_,
                 .pause = [this](Duration pause) { world_.RunUntil([] { return false; }, pause); },
                 .handler_timeout = options_.stop_handler_timeout});
  std::optional<Status> left;
  const auto leave = [&] {
    work.Finish(options_.system.stop_timeout / 3 * 2);
    work.HoldLeave();
    left = Leave(work);
    work.EndLeave();
    running_ = false;
    return absl::OkStatus();
  };
  // The hooks of the program come first, and still reach the cluster.
  system_->shutdown().On(ShutdownPhase::kBeforeStop, "leave the cluster", leave).IgnoreError();
  system_->Stop();
  if (!left) left = Leave(work);  // a hook has failed, or the System had stopped before
  running_ = false;
  if (home_states_ != nullptr) FlushMirror();
  DestroyNode();
  return work.Report(*left);
}

Status TestProcess::Leave(quern::internal::AcceptedWork& work) {
  if (!joined_) return absl::OkStatus();
  const Duration limit = quern::internal::LeaveLimit(
      options_.lease, system_->CountGrains(),
      std::min(options_.stop_handler_timeout, options_.system.stop_timeout / 3),
      options_.system.stop_timeout);
  const auto cancel_later = [this, limit] {
    return executor_->PostAfter(std::min(options_.stop_handler_timeout, limit / 2),
                                [this] { quern::internal::CancelGrains(*system_); });
  };
  auto cancel = cancel_later();
  io_->SetInterlude([&] { return work.MayStopActors(); },
                    [&] {
                      executor_->Cancel(cancel);
                      work.StopActors();
                      cancel = cancel_later();
                    });
  Status left = WithNode([this, limit](cluster::Node& node) {
    return datacenter_node_ != nullptr ? datacenter_node_->LeaveWithin(limit)
                                       : node.LeaveWithin(limit);
  });
  io_->SetInterlude(nullptr, nullptr);
  executor_->Cancel(cancel);
  return left;
}

// A process that has stopped copies nothing more, even if it has not finished in time.
void TestProcess::FlushMirror() {
  home_states_->FlushAll([](const Status&) {});
  world_.RunUntil([this] { return home_states_->mirror_stats().pending == 0; }, options_.lease);
  executor_->Freeze();
}

// The node is destroyed in an event, because no handler is preempted inside its router then.
void TestProcess::CleanUp() {
  logger_.Mute();
  Freeze(false);
  if (node_ != nullptr) {
    io_->SetPaused(true);
    executor_->Post([this] { DestroyNode(); });
    world_.driver().RunUntilCertainly([this] { return node_ == nullptr; });
  }
  system_->Stop();
}

}  // namespace quern::testing::internal
