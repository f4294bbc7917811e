#include "quern/datacenter/node.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "home/global_plane_check.h"
#include "home/loss_watch.h"
#include "node/erasure_port.h"
#include "node/extension.h"
#include "node/global_store_note.h"
#include "node/node_options.h"
#include "node/node_port.h"
#include "node/schedule_port.h"
#include "node/store_facts.h"
#include "node/topic_port.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/cluster/internal/load_meter.h"
#include "quern/cluster/internal/locations_max.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/datacenter/internal/global_store_check.h"
#include "quern/datacenter/simulated_node.h"
#include "quern/runtime/internal/home_gate.h"
#include "quern/runtime/system.h"
#include "quern/support/scoped_executor.h"
#include "registry/copied_plane.h"
#include "registry/global_mark.h"
#include "registry/restored_view.h"
#include "relay/registry_member.h"
#include "router/datacenter_router.h"
#include "state/mirror_repair.h"

namespace quern::datacenter {
namespace {

// A start waits so long for the first lease of the homes, so that the node is usually ready when it returns.
constexpr Duration kHomesPatienceMax = std::chrono::seconds(1);
constexpr Duration kHomesLookEvery = std::chrono::milliseconds(2);

class NodeImpl : public Node {
 public:
  NodeImpl(System& system, NodeOptions options, std::shared_ptr<Extension> extension,
           std::unique_ptr<cluster::Node> cluster)
      : system_(system),
        options_(std::move(options)),
        extension_(std::move(extension)),
        cluster_(std::move(cluster)),
        executor_(std::make_shared<support::ScopedExecutor>(cluster_->executor())),
        global_(*options_.global),
        own_(*options_.cluster.records),
        registry_({.cluster_id = options_.cluster.cluster_id,
                   .lease = options_.cluster.lease.length,
                   .renew_every = options_.cluster.lease.renew_every,
                   .try_timeout = options_.cluster.lease.renew_timeout},
                  global_, cluster_->executor(), *options_.cluster.clock, *options_.cluster.random,
                  *options_.cluster.logger),
        router_({.datacenter = options_.cluster.datacenter,
                 .home = options_.home,
                 .own_cluster = &cluster_->router(),
                 .gateway_try_timeout = options_.cluster.lease.renew_timeout,
                 .claims = options_.homes.claims,
                 .locations_max = cluster::internal::LocationsMaxOf(system)},
                registry_, cluster_->network(), cluster_->executor(), *options_.cluster.clock),
        port_(system, cluster_->network(), registry_, extension_->messages(), *executor_) {}

  ~NodeImpl() override {
    // The executor of a cluster::Node is its I/O thread.
    static_cast<remoting::AsioIo&>(cluster_->executor()).Run([this] {
      extension_->Close();
      if (gate_ != nullptr) {
        gate_->Set([](const GrainId&, Duration, const auto& done) {
          done(absl::UnavailableError("this node is no member of its cluster at present"));
        });
      }
      topics_.reset();
      if (schedules_ != nullptr) schedules_->Close();
      executor_->Stop();
      router_.Stop();
      registry_.parts().Stop();
      if (homes_.has_value()) homes_->member().EndLeases();
    });
    own_.Cut();
    global_.Cut();     // its callbacks post to the cluster's executor
    cluster_.reset();  // removes the router and joins the thread that uses the registry
  }
  static void operator delete(NodeImpl* node, std::destroying_delete_t) {
    cluster::DeleteInProcess(node, node->process_);
  }

  // Starts the parts, once the cluster's node has joined. Executor only.
  void Begin(bool simulated) {
    const cluster::NodeOptions& node = options_.cluster;
    homes_.emplace(
        HomeContext{.cluster = node.cluster_id,
                    .datacenter = node.datacenter,
                    .self = cluster_->network().identity().process_id,
                    .options = options_.homes,
                    .lease = node.lease,
                    .global = global_,
                    .executor = executor_,
                    .messages = extension_->messages(),
                    .port = port_,
                    .clock = *node.clock,
                    .logger = *node.logger,
                    .own = &own_,
                    .interruptions = cluster::internal::Interruptions::Of(*options_.global)});
    repair_.emplace(homes_->context());
    const std::shared_ptr<GlobalPlaneHealth> health = GlobalPlaneHealth::Of(system_);
    losses_.emplace(homes_->context(),
                    std::vector<cluster::ControlPlane*>{&global_, options_.global_states}, health);
    check_.emplace(homes_->context(), homes_->member(), health,
                   [this](bool unfit) { extension_->node().SetUnfit(unfit); });
    homes_->context().era.Observe([this](const Era& before) { OnEra(before); });
    finder_.emplace(options_.home, router_.scopes(), registry_, *homes_);
    locator_.emplace(*finder_, *homes_, registry_, router_.gateways(), extension_->node());
    inspector_.emplace(*finder_, *homes_, registry_, router_.gateways(), extension_->node());
    extension_->Connect(*inspector_, router_.gateways(), registry_, *health);
    port_.ReportHomes(homes_->context(), extension_->node());
    ConnectSchedules();
    if (options_.home != nullptr && options_.homes.claims_named != nullptr) {
      gate_ = &quern::internal::HomeGate::Of(system_);
      gate_->Set(std::bind_front(&HomeFinder::ConfirmNamed, &*finder_));
    }
    if (options_.topics)
      topics_.emplace(options_.topics, cluster_->network(), extension_->messages(), *executor_,
                      *node.random);
    records_.emplace(options_, registry_, cluster_->network(), extension_->messages(),
                     [meter = cluster::internal::LoadMeter(system_, !simulated)]() mutable {
                       return meter.Percent();
                     });
    if (!simulated) mark_.emplace(options_, registry_.parts().context, own_);
    if (!simulated && options_.global_store.is_durable)
      note_.emplace(homes_->context(), registry_.parts().context.table);
    router_.scopes().OnView(cluster_->view());
    cluster_->ObserveViews([this](const cluster::ViewInfo& view) { OnView(view); });
    registry_.Observe([this] { OnDatacenters(); });
    extension_->Open(*finder_, *locator_, homes_->table());
  }

  void InstallRouter() { system_.network_port().SetRouter(&router_); }

  Status AwaitRecord(Duration timeout) {
    const auto result = std::make_shared<Status>();  // the callback may run after the limit
    const auto start = [this, result, timeout](const std::function<void()>& done) {
      Begin(/*simulated=*/false);
      InstallRouter();  // that of the cluster would take spawns for other datacenters itself
      records_->AwaitRecord(timeout, [this, result, done](const Status& status) {
        *result = status;
        const Duration patience = std::min(options_.cluster.lease.renew_every, kHomesPatienceMax);
        const Time until = TimeAfter(options_.cluster.clock->Now(), patience);
        // This runs after the observers of the registry.
        executor_->Post([=, this] { status.ok() ? AwaitHomes(until, done) : done(); });
      });
    };
    // Only an executor that is blocked reaches this limit.
    const Duration limit = SaturatingMultiply(std::max(timeout, options_.cluster.lease.length), 3);
    if (!cluster::RunAndWait(cluster_->executor(), limit, start)) {
      return absl::DeadlineExceededError("join " + options_.cluster.datacenter +
                                         ": a callback blocks the thread of the node");
    }
    if (!result->ok()) cluster_->LeaveWithin(timeout).IgnoreError();
    return *result;
  }

  Status Leave() override {
    RetireRecord();
    return Left(cluster_->Leave());
  }

  Status LeaveWithin(Duration timeout) override {
    RetireRecord();
    return Left(cluster_->LeaveWithin(timeout));
  }

  std::vector<HomeInfo> Homes() const override { return homes_->Published(); }

  Registry* registry() override { return &registry_; }

  std::vector<DatacenterInfo> Datacenters() const override { return registry_.All(); }

  cluster::Node& cluster() override { return *cluster_; }

 private:
  // Executor only.
  void ConnectSchedules() {
    ConnectErasures(system_.Service<quern::internal::RemoteErasures>(), *finder_,
                    homes_->context());
    auto& slot = system_.Service<quern::internal::ScheduleHomesSlot>();
    slot.SetTies([rule = options_.home](const GrainId& grain) {
      const StatusOr<std::string> home = HomeByRule(rule, grain);
      return !home.ok() || !home->empty();
    });
    schedules_ = std::make_shared<SchedulePort>(slot, *finder_, homes_->context());
    homes_->table().Observe([this](const HomeInfo*, const HomeInfo&) { schedules_->Update(); });
  }

  // Executor only.
  void AwaitHomes(Time until, const std::function<void()>& done) {
    if (homes_->member().knows_all_homes() || options_.cluster.clock->Now() >= until) {
      check_->Publish();
      return done();
    }
    executor_->PostAfter(kHomesLookEvery, [=, this] { AwaitHomes(until, done); });
  }

  // Executor only.
  void OnEra(const Era& before) {
    const KnownEra& era = homes_->context().era;
    extension_->node().RestartGlobalLocks(era.usable() ? std::optional(era.get().number + 1)
                                                       : std::nullopt);
    if (era.get() != before) registry_.parts().store.Reopen(era.get().number);
  }

  void RetireRecord() {
    const cluster::ViewInfo view = cluster_->view();
    const bool is_last = view.members.size() <= 1;
    RunOnExecutor([this, is_last](const std::function<void()>& done) {
      if (!is_last) {
        registry_.Yield();
        return done();
      }
      registry_.Retire(DatacenterState::kInactive, [done](const Status&) { done(); });
    });
  }

  // Writes the record again if the node could not leave, because it still serves and other
  // datacenters must find it.
  Status Left(Status status) {
    RunOnExecutor([this, left = status.ok()](const std::function<void()>& done) {
      if (left) return OnLeft(done);
      records_->OnView(cluster_->view());
      done();
    });
    return status;
  }

  // Closes the lease, the record and the mark together, so that none delays another. Executor only.
  void OnLeft(const std::function<void()>& done) {
    const auto one_done = [done, pending = std::make_shared<int>(mark_ ? 3 : 2)] {
      if (--*pending == 0) done();
    };
    homes_->OnLeft(one_done);
    records_->OnLeft(one_done);
    if (mark_) mark_->OnLeft(!records_->has_other_members(), one_done);
  }

  // Executor only.
  void OnView(const cluster::ViewInfo& view) {
    if (executor_->stopped()) return;
    if (router_.scopes().OnView(view)) {
      EndGrainsOfFormerScopes();
      executor_->PostAfter(options_.cluster.lease.renew_every,
                           [this] { EndGrainsOfFormerScopes(); });
    }
    homes_->OnView(view);
    repair_->OnView();
    if (schedules_ != nullptr) schedules_->OnView(view);
    if (topics_) topics_->OnView(view);
    records_->OnView(view);
    if (mark_) mark_->SetCoordinator(view.is_coordinator);
    if (note_) note_->SetCoordinator(view.is_coordinator);
  }

  // A grain that became global in an upgrade runs without a term, beside those of other datacenters.
  // Its next call finds the one home. Executor only.
  void EndGrainsOfFormerScopes() {
    NetworkPort& port = system_.network_port();
    const Status why = WithReason(absl::AbortedError("its kind has become global"), Reason::kMoved);
    for (const ActivationInfo& activation : port.Activations()) {
      if (activation.epoch.home_term == 0 && !activation.epoch.IsZero() &&
          finder_->IsGlobal(activation.id)) {
        port.Deactivate(activation.id, why);
      }
    }
  }

  // Executor only.
  void OnDatacenters() {
    if (executor_->stopped()) return;
    router_.scopes().OnDatacenters(registry_.All());
    NoteStoreFacts(system_, options_, registry_.All());
    locator_->OnDatacenters();
    homes_->OnDatacenters();
    if (schedules_ != nullptr) schedules_->Update();
    for (const DatacenterInfo& info : registry_.All()) {
      extension_->node().OnFinalLevel(info.final_level);
    }
    if (topics_) topics_->OnDatacenters(registry_.All());
  }

  // Waits until `work` has called back, but no longer than a few requests to a control plane that
  // may be down.
  void RunOnExecutor(std::function<void(std::function<void()>)> work) {
    cluster::RunAndWait(cluster_->executor(),
                        SaturatingMultiply(options_.cluster.lease.renew_timeout, 3),
                        std::move(work));
  }

  const pid_t process_ = getpid();
  System& system_;
  const NodeOptions options_;
  const std::shared_ptr<Extension> extension_;
  std::unique_ptr<cluster::Node> cluster_;
  const std::shared_ptr<support::ScopedExecutor> executor_;
  cluster::ScopedControlPlane global_;
  cluster::ScopedControlPlane own_;
  Registry registry_;
  DatacenterRouter router_;
  NodePort port_;
  // Begin() creates these on the executor.
  std::optional<RegistryMember> records_;
  std::optional<GlobalMarkWriter> mark_;
  std::optional<HomeProtocol> homes_;
  std::optional<GlobalStoreNote> note_;
  std::optional<MirrorRepair> repair_;
  std::optional<LossWatch> losses_;
  std::optional<GlobalPlaneCheck> check_;
  std::optional<HomeFinder> finder_;
  std::optional<HomeLocator> locator_;
  std::optional<GrainInspector> inspector_;
  std::optional<TopicPort> topics_;
  std::shared_ptr<SchedulePort> schedules_;    // shared with the shards
  quern::internal::HomeGate* gate_ = nullptr;  // of the System, if this node has set its check
};

// Completes the options for the cluster's node, and returns the extension that they now name.
StatusOr<std::shared_ptr<Extension>> Prepare(System& system, NodeOptions& options) {
  if (Status valid = Validate(options); !valid.ok()) return valid;
  if (options.cluster.logger == nullptr) options.cluster.logger = &system.logger();
  auto extension = std::make_shared<Extension>(options.cluster.datacenter, *options.global);
  options.cluster.extension = extension;
  options.cluster.final_level = options.final_level;
  quern::internal::RequireHomeLeases(system);
  return extension;
}

}  // namespace

StatusOr<std::unique_ptr<Node>> Node::Start(System& system, NodeOptions options) {
  StatusOr<std::shared_ptr<Extension>> extension = Prepare(system, options);
  if (!extension.ok()) return extension.status();
  if (!options.global_store.is_checked) {
    if (Status known = CheckGlobalStore(options); !known.ok()) return known;
  }
  if (Status original = CheckCopiedPlane(options); !original.ok()) return original;
  if (Status same = CheckGlobalMark(options); !same.ok()) return same;
  if (Status current = CheckRestoredView(options); !current.ok()) return current;
  const Duration timeout = options.cluster.join_timeout;
  StatusOr<std::unique_ptr<cluster::Node>> cluster = cluster::Node::Start(system, options.cluster);
  if (!cluster.ok()) return cluster.status();
  auto node = std::make_unique<NodeImpl>(system, std::move(options), *std::move(extension),
                                         *std::move(cluster));
  if (Status status = node->AwaitRecord(timeout); !status.ok()) return status;
  return node;
}

StatusOr<std::unique_ptr<Node>> StartSimulatedNode(System& system, NodeOptions options,
                                                   std::unique_ptr<cluster::SimulatedIo> io,
                                                   std::function<void(const Status&)> joined) {
  StatusOr<std::shared_ptr<Extension>> extension = Prepare(system, options);
  if (!extension.ok()) return extension.status();
  const auto later = std::make_shared<NodeImpl*>();  // the join ends after this function
  StatusOr<std::unique_ptr<cluster::Node>> cluster =
      cluster::StartSimulatedNode(system, options.cluster, std::move(io),
                                  [later, joined = std::move(joined)](const Status& status) {
                                    if (status.ok()) {
                                      (*later)->Begin(/*simulated=*/true);
                                      (*later)->InstallRouter();
                                    }
                                    joined(status);
                                  });
  if (!cluster.ok()) return cluster.status();
  auto node = std::make_unique<NodeImpl>(system, std::move(options), *std::move(extension),
                                         *std::move(cluster));
  *later = node.get();
  return node;
}

}  // namespace quern::datacenter
