#include "quern/cluster_node.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "assembly/assembly.h"
#include "control_plane/control_plane_source.h"
#include "control_plane/home_states.h"
#include "control_plane/members_file.h"
#include "control_plane/node_guards.h"
#include "control_plane/source_options.h"
#include "control_plane/store_risks.h"
#include "homes/home_guard.h"
#include "membership/leader_keeper.h"
#include "membership/membership_keeper.h"
#include "operation/admin_host.h"
#include "options/address_option.h"
#include "options/control_plane_url.h"
#include "options/environment.h"
#include "options/layers.h"
#include "options/listing.h"
#include "options/option_errors.h"
#include "options/origins.h"
#include "options/settings.h"
#include "process/exit_deadline.h"
#include "process/start_signals.h"
#include "process/systemd_notifier.h"
#include "quarantine/node_quarantine.h"
#include "quern/admin/http_port.h"
#include "quern/admin/internal/timeline_sources.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/gossip/gossip.h"
#include "quern/runtime/inspection.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/log_health.h"
#include "quern/support/cause.h"
#include "release/first_layouts.h"
#include "release/release_report.h"
#include "state_store/added_datacenter.h"
#include "state_store/reply_sweep.h"
#include "state_store/separate_stores.h"
#include "state_store/store_choice.h"
#include "stop/orderly_stop.h"
#include "telemetry/node_log.h"
#include "telemetry/node_tracing.h"
#include "wire/node_wire.h"

namespace quern {
namespace {

using internal::ControlPlaneSource;
using internal::ControlPlaneUrl;
using internal::MembershipKeeper;
using internal::OptionName;
using internal::Settings;

constexpr Duration kExitAfter = std::chrono::seconds(10);
constexpr Duration kGossipPatience = std::chrono::seconds(1);

// Adds the option that caused the failure of a join, and the way to a key if that is missing.
Status Explain(const ClusterNodeOptions& options, const Status& joined) {
  using internal::ErrorCause;
  for (const std::string_view file :
       {"key_file", "certificate_file", "private_key_file", "ca_file"}) {
    if (internal::LeadingOption(joined) != file) continue;
    return internal::WithLeadingOption(joined, OptionName(file));
  }
  const bool needs_key = HasCause(joined, ErrorCause::kNeedsKey);
  const std::string option =
      absl::IsAlreadyExists(joined)
          ? "node"
          : CauseDetail(joined, ErrorCause::kOption).value_or(needs_key ? "key_file" : "cluster");
  const std::string text(joined.message());
  if (option.empty()) return Status(joined.code(), text);
  const std::string advice = "; make one with \"quern keys " + options.cluster +
                             ".keys\" and set " + OptionName("key_file");
  return Status(joined.code(), OptionName(option) + ": " + text + (needs_key ? advice : ""));
}

}  // namespace

// Members are destroyed in reverse order: the membership before the System that it serves, and both
// before the state store and the connections that they use.
class ClusterNode::Impl {
 public:
  explicit Impl(Settings settings)
      : rows_(internal::SettingRows(settings)),
        options_(std::move(settings.options)),
        security_(std::move(settings.security)),
        url_(std::move(settings.url)),
        global_url_(std::move(settings.global_url)) {}
  // The threads of its parts exist only in the process that created them.
  static void operator delete(Impl* impl, std::destroying_delete_t) {
    cluster::DeleteInProcess(impl, impl->process_);
  }

  Status Start();
  Status RunUntilSignal();
  Status Stop() { return stop_->Stop(); }

  System& system() { return *system_; }
  MembershipKeeper& membership() const { return *membership_; }
  Datacenters& datacenters() { return admin_host_->datacenters(); }
  internal::NodeWire& wire() { return wire_; }
  const std::string& name() const { return options_.node; }
  const admin::Server& admin() const { return *admin_; }
  std::string http_address() const { return http_ == nullptr ? "" : http_->address(); }

 private:
  Status Connect();
  Status AskLastMembers();
  Status OpenStores();
  Status ConfirmDatacenter();
  StatusOr<StateStore*> OpenStates();
  Status StartSystem();
  Status PrepareSystem();
  Status StartAdminPort();
  StateCatalog* CatalogOfNotes();
  Status StartQuarantine();
  Status StartHttpPort();
  Status Join();
  ControlPlaneSource::Options SourceOptions() {
    ControlPlaneSource::Options options = internal::SourceOptionsOf(options_, *logger_, guards_);
    options.may_roll_back = [flag = may_roll_back_] { return flag->load(); };
    return options;
  }
  ControlPlaneSource::Options GlobalSourceOptions() {
    return internal::GlobalSourceOptionsOf(options_, *logger_, guards_);
  }
  datacenter::NodeOptions NodeOptions();
  internal::SystemdNotifier::Health Health() const;

  const pid_t process_ = getpid();
  const std::vector<admin::Setting> rows_;
  const ClusterNodeOptions options_;
  const remoting::SecurityOptions security_;
  const ControlPlaneUrl url_;
  const ControlPlaneUrl global_url_;
  const internal::NodeLog log_{options_};
  Logger* const logger_ = &log_.logger();
  internal::ExitDeadline exit_;  // limits the destruction of all members below
  internal::SystemdNotifier systemd_;
  std::unique_ptr<ControlPlaneSource> source_;
  std::unique_ptr<ControlPlaneSource> global_source_;
  std::unique_ptr<cluster::ControlPlane> records_;
  std::unique_ptr<cluster::ControlPlane> leases_;  // separate, so that nothing delays a renewal
  std::unique_ptr<cluster::ControlPlane> global_;
  internal::LostValues lost_values_;
  internal::RegionStore region_{options_};
  internal::SeparateStores stores_{options_, lost_values_, *logger_};
  internal::HomeStates home_states_;
  // It is shared with the store of queues, which may outlive the node.
  const std::shared_ptr<std::atomic<bool>> may_roll_back_ =
      std::make_shared<std::atomic<bool>>(true);
  internal::NodeGuards guards_{options_, lost_values_, *logger_};
  std::unique_ptr<internal::NoteWriter> members_file_;   // may be null
  std::unique_ptr<internal::NoteWriter> gateways_file_;  // likewise
  internal::NodeWire wire_{security_.client_rules};
  internal::HomeGuard homes_{options_, *logger_};
  std::unique_ptr<System> system_;
  std::unique_ptr<MembershipKeeper> membership_;
  internal::NodeQuarantine quarantine_;
  std::unique_ptr<internal::AdminHost> admin_host_;
  std::unique_ptr<admin::Server> admin_;
  std::unique_ptr<HttpPort> http_;
  internal::FirstLayouts first_layouts_{options_.allow_unaudited_store, *logger_};
  std::optional<internal::ReplySweep> reply_sweep_;
  std::optional<internal::LeaderKeeper> leaders_;
  std::optional<internal::OrderlyStop> stop_;  // last: its destructor stops the System
};

Status ClusterNode::Impl::Start() {
  if (Status set = log_.SetLevels(options_.log_levels); !set.ok()) return set;
  if (options_.check_release)
    internal::ExitWithReport(options_, *logger_, {url_, SourceOptions()},
                             {global_url_, GlobalSourceOptions()});
  internal::LogOrigins(options_, *logger_);
  if (options_.notify_systemd) systemd_.Open(*logger_);
  systemd_.SetStatus("joining " + options_.cluster);
  if (options_.insecure && options_.key_file.empty() && options_.certificate_file.empty()) {
    logger_->Log(LogLevel::kWarn,
                 "connections between nodes are neither encrypted nor authenticated",
                 {{"option", OptionName("insecure")}});
  }
  Status status = Connect();
  if (status.ok()) status = AskLastMembers();
  if (status.ok()) status = OpenStores();
  if (status.ok()) status = ConfirmDatacenter();
  if (status.ok()) status = StartSystem();
  if (status.ok()) status = PrepareSystem();
  if (status.ok()) status = StartAdminPort();
  if (status.ok()) status = StartQuarantine();
  if (status.ok()) status = internal::HostKinds(*system_, options_);
  if (status.ok()) status = homes_.Check(global_.get(), *system_);
  if (status.ok()) status = StartHttpPort();
  if (status.ok()) status = Join();
  if (status.ok()) status = homes_.Record();
  if (status.ok()) {
    quarantine_.OnJoined();
    first_layouts_.Enter(*system_, global_ != nullptr);
    stop_->Started();
    if (http_ != nullptr) http_->Open();
    reply_sweep_.emplace(*system_, *membership_, options_.node);
    leaders_.emplace(
        std::vector<internal::LeaderKeeper::Store>{
            {global_source_.get(), global_.get(), options_.global_leaders},
            {region_.source(), region_.plane(), options_.region_leaders}},
        *membership_, options_.node, *logger_);
    // This reports the end of the start, and not the conditions of /ready: systemd cannot take READY=1
    // back, and would kill a node that waits for min_members or belongs to a drained datacenter.
    systemd_.Ready([this] { return Health(); });
  } else {
    systemd_.SetStatus("cannot start: " + std::string(status.message()));
  }
  return status;
}

internal::SystemdNotifier::Health ClusterNode::Impl::Health() const {
  Status alive = CheckLiveness(*system_);
  alive.Update(internal::CheckStderrLog());
  if (!alive.ok()) return {.alive = false, .status = std::string(alive.message())};
  const size_t members = membership_->ActiveMembers().size();
  if (members == 0) return {.status = "evicted from " + options_.cluster};
  return {.status = options_.node + " serves in " + options_.cluster +
                    "; members: " + std::to_string(members)};
}

Status ClusterNode::Impl::Connect() {
  auto source = internal::OpenControlPlane(url_, SourceOptions());
  if (!source.ok()) return source.status();
  source_ = *std::move(source);
  for (auto* plane : {&records_, &leases_}) {
    auto connected = source_->Connect();
    if (!connected.ok()) return connected.status();
    *plane = *std::move(connected);
  }
  if (options_.datacenter.empty()) return absl::OkStatus();
  auto shared = internal::OpenControlPlane(global_url_, GlobalSourceOptions());
  if (!shared.ok()) return shared.status();
  global_source_ = *std::move(shared);
  auto connected = global_source_->Connect();
  if (!connected.ok()) return connected.status();
  global_ = *std::move(connected);
  return absl::OkStatus();
}

// This precedes the stores, so that a node with a wrong control plane changes nothing in them.
Status ClusterNode::Impl::AskLastMembers() {
  cluster::NodeOptions node;
  node.cluster_id = options_.cluster;
  node.datacenter = options_.datacenter;
  node.node_id = options_.node;
  node.security = security_;
  node.records = records_.get();
  node.leases = leases_.get();
  node.lease = internal::LeaseOf(options_.lease);
  node.join_timeout = options_.join_timeout;
  node.logger = logger_;
  node.wire = options_.wire;
  if (!options_.data.empty() && url_.kind != ControlPlaneUrl::Kind::kEmbedded) {
    auto file = internal::OpenMembersFile(options_.data, node);
    if (file.ok()) members_file_.swap(*file);
    if (file.ok() && global_ != nullptr) {
      file = internal::OpenMembersFile(options_.data, node, global_.get());
      if (file.ok()) gateways_file_.swap(*file);
    }
    if (!file.ok()) return file.status();
  }
  return global_ == nullptr ? Status() : internal::ConfirmGlobalStore(options_, node, *global_);
}

Status ClusterNode::Impl::OpenStores() {
  constexpr auto kEmbedded = ControlPlaneUrl::Kind::kEmbedded;
  Status status;
  if (global_ != nullptr)
    status =
        region_.Open(*global_, internal::RegionSourceOptionsOf(options_, GlobalSourceOptions()));
  if (!status.ok()) return status;
  status = stores_.Open({records_.get(), url_.kind == kEmbedded},
                        {global_.get(), global_url_.kind == kEmbedded, &region_});
  return status.ok() && global_ != nullptr ? region_.Record(*global_) : status;
}

Status ClusterNode::Impl::ConfirmDatacenter() {
  StateCatalog* const database = stores_.own().catalog.get();
  // SQLite and a program's store are the same with and without a datacenter.
  const bool stays = options_.system.state_store != nullptr ||
                     (database == nullptr && url_.kind == ControlPlaneUrl::Kind::kEmbedded);
  if (stays) return absl::OkStatus();
  const internal::AddedDatacenter added{options_,      *source_, *records_,
                                        global_.get(), database, stores_.global().name};
  return added.Confirm();
}

StatusOr<StateStore*> ClusterNode::Impl::OpenStates() {
  StateCatalog* database = stores_.FrontOf(stores_.own().catalog.get());
  if (database == nullptr) internal::WarnOfUnusedState(url_, options_.data, *logger_);
  if (database == nullptr && url_.kind == ControlPlaneUrl::Kind::kEmbedded) {
    const StatusOr<StateStore*> states = source_->States();
    if (!states.ok()) return states.status();
    if (Status added = stores_.AddStateFile(**states); !added.ok()) return added;
    if (source_->IsDurable()) database = stores_.FrontOf(source_->Catalog());
  }
  if (global_source_ == nullptr)
    return database != nullptr ? &database->store() : source_->States();
  datacenter::HomeStateStoreOptions options = internal::HomeStateOptionsFrom(options_, *logger_);
  options.global_store = stores_.FrontOf(stores_.global().catalog.get());
  options.global_guard = stores_.global_guard();
  options.global_store_bytes_max = stores_.global().state_bytes_max;
  options.global = region_.plane();
  ControlPlaneSource& shared = region_.source() != nullptr ? *region_.source() : *global_source_;
  return home_states_.Open(*source_, database, shared, guards_, std::move(options));
}

Status ClusterNode::Impl::StartSystem() {
  SystemOptions options = options_.system;
  log_.GiveTo(options);
  options.stop_timeout = internal::SystemStopTimeout(options.stop_timeout);
  StateStore* const given = stores_.FrontOf(options.state_store);
  const StatusOr<StateStore*> states = given != nullptr ? given : OpenStates();
  if (!states.ok()) return states.status();
  options.state_store = *states;
  auto system = System::Start(std::move(options));
  if (!system.ok()) return system.status();
  system_ = *std::move(system);
  return absl::OkStatus();
}

Status ClusterNode::Impl::PrepareSystem() {
  if (Status traces = internal::StartNodeTracing(*system_, options_); !traces.ok()) return traces;
  if (Status guarded = guards_.Attach(*system_, *records_); !guarded.ok()) return guarded;
  stores_.Attach(*system_);
  lost_values_.Attach(*system_);
  StateCatalog* const database = stores_.own().catalog.get();
  StateCatalog* const global_database = stores_.global().catalog.get();
  // Beside a database, queues in memory would only seem durable.
  const bool has_queues = database == nullptr || url_.kind != ControlPlaneUrl::Kind::kEmbedded;
  internal::PrepareSystem(*system_, options_,
                          has_queues ? source_->Queues() : std::shared_ptr<DurableStore>(),
                          home_states_.plane() != nullptr || global_database != nullptr);
  if (options_.system.state_store == nullptr) {
    system_->Service<cluster::internal::StoredGrains>().Use(
        {options_.cluster, database != nullptr ? database : source_->Catalog(),
         source_->StatesPlane(), home_states_.plane(), global_database});
    const Status complete = internal::CheckRestoresAreComplete(
        system_->Service<cluster::internal::StoredGrains>(), options_.join_timeout);
    if (!complete.ok()) return complete;
  }
  system_->Service<internal::StoreRisks>().Check({source_.get(), global_source_.get()},
                                                 options_.allow_old_nats_server);
  return home_states_.Attach(*system_, options_.lease);
}

datacenter::NodeOptions ClusterNode::Impl::NodeOptions() {
  datacenter::NodeOptions options = internal::NodeOptionsFrom(
      *system_, options_, {records_.get(), leases_.get(), global_.get(), home_states_.mirror()});
  options.cluster.listen_address = options_.listen;
  options.cluster.advertised_address = options_.advertise;
  options.cluster.security = security_;
  options.cluster.states = source_->StatesPlane();
  options.cluster.logger = logger_;
  options.cluster.on_no_rollback = [flag = may_roll_back_] { *flag = false; };
  if (!options_.data.empty() && url_.kind != ControlPlaneUrl::Kind::kEmbedded) {
    options.cluster.exit_lock_folder = options_.data + "/processes";
  }
  if (url_.kind == ControlPlaneUrl::Kind::kEmbedded &&
      global_ == nullptr) {  // it has no older node to wait for
    options.final_level = options.cluster.final_level = cluster::kProtocolLevelMax;
  } else if (!options_.state_store.empty()) {  // no version below that level has known the option
    options.final_level = std::max<uint32_t>(options.final_level, cluster::kHomeSchedulesLevel);
  }
  options.homes.claims_named = internal::HasCheckedHomes;
  options.global_store.is_checked = true;
  options.global_store.is_durable = global_url_.kind != ControlPlaneUrl::Kind::kEmbedded;
  options.global_states = home_states_.plane();
  options.homes.store_regions = region_.regions();
  if (global_source_ != nullptr && !global_source_->IsDurable()) options.homes.recovers = false;
  return options;
}

// It answers while the node joins, so it needs the keeper before that.
Status ClusterNode::Impl::StartAdminPort() {
  auto thread = remoting::AsioIo::Start({.name = "quern-member", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  membership_ = std::make_unique<MembershipKeeper>(
      *system_, wire_,
      MembershipKeeper::Options{.node = NodeOptions(),
                                .after_eviction = options_.after_eviction,
                                .exit_after = std::min(kExitAfter, options_.system.stop_timeout),
                                .recovers = options_.recover_control_plane,
                                .members_file = members_file_.get(),
                                .gateways_file = gateways_file_.get()},
      *std::move(thread));
  auto& timeline = system_->Service<admin::TimelinePlace>();
  if (url_.kind != ControlPlaneUrl::Kind::kEmbedded) timeline.plane = records_.get();
  if (global_ != nullptr) timeline.plane = global_.get();  // it outlasts a datacenter
  timeline.catalog = CatalogOfNotes();
  admin_host_ = std::make_unique<internal::AdminHost>(options_, *source_, *membership_, wire_);
  auto server = admin_host_->StartServer(*system_, rows_);
  if (!server.ok()) return server.status();
  admin_ = *std::move(server);
  // Its hooks follow those of the port, so /ready fails during the pause for load balancers.
  stop_.emplace(internal::OrderlyStop::Parts{options_, *system_, wire_, systemd_, exit_});
  return absl::OkStatus();
}

// An embedded control plane ends with its process, so the state store takes its place.
StateCatalog* ClusterNode::Impl::CatalogOfNotes() {
  if (url_.kind != ControlPlaneUrl::Kind::kEmbedded) return nullptr;
  if (options_.system.state_store != nullptr)
    return dynamic_cast<StateCatalog*>(options_.system.state_store);
  if (stores_.own().catalog != nullptr) return stores_.own().catalog.get();
  return source_->IsDurable() ? source_->Catalog() : nullptr;
}

Status ClusterNode::Impl::StartQuarantine() {
  internal::NodeQuarantine::Stores stores{.catalog = CatalogOfNotes()};
  if (url_.kind != ControlPlaneUrl::Kind::kEmbedded) stores.plane = records_.get();
  return quarantine_.Start(*system_, options_, stores,
                           [this] { return membership_->Describe().view; });
}

// Its hook follows the pause for load balancers, and precedes the move of the grains.
Status ClusterNode::Impl::StartHttpPort() {
  HttpOptions options = options_.http;
  if (options.listen.empty()) return absl::OkStatus();
  // `quern dev` and a shared configuration give the address to any program.
  if (options.expose.empty()) {
    logger_->Log(LogLevel::kInfo,
                 "the HTTP port stays closed, because the program exposes nothing");
    return absl::OkStatus();
  }
  // CheckEachValue() has accepted the address.
  options.listen = *internal::CompleteAddress("", options.listen);
  if (options.title.empty()) options.title = options_.cluster;
  auto port = HttpPort::StartClosed(*system_, std::move(options));
  if (port.ok()) http_.swap(*port);
  const std::string option = internal::LeadingOption(port.status());
  if (!option.starts_with("http.")) return port.status();
  return internal::WithLeadingOption(port.status(), OptionName(option));
}

Status ClusterNode::Impl::Join() {
  stores_.OnJoining();
  guards_.OnJoining();
  if (Status joined = membership_->Join(); !joined.ok()) return Explain(options_, joined);
  const Status added = stop_->Joined(*membership_, source_->ServesOthers());
  if (!added.ok()) return added;
  logger_->Log(LogLevel::kInfo, "joined the cluster",
               {{"cluster", options_.cluster},
                {"control_plane", source_->ToString()},
                {"members", membership_->Members().size()}});
  return absl::OkStatus();
}

Status ClusterNode::Impl::RunUntilSignal() {
  Status stopped = stop_->RunUntilSignal();
  Status ended = stores_.loss();
  ended.Update(membership_->eviction());
  return ended.ok() ? stopped : ended;
}

// ---- ClusterNode

StatusOr<std::unique_ptr<ClusterNode>> ClusterNode::Start(ClusterNodeOptions options) {
  StatusOr<Settings> settings = internal::CompleteOptions(std::move(options));
  if (!settings.ok()) return support::WithoutCauses(settings.status());
  internal::StartSignals signals;
  auto impl = std::make_unique<Impl>(*std::move(settings));
  if (Status started = impl->Start(); !started.ok()) return support::WithoutCauses(started);
  signals.Started();
  return std::unique_ptr<ClusterNode>(new ClusterNode(std::move(impl)));
}

StatusOr<ClusterNodeOptions> ClusterNode::FromEnvironment(ClusterNodeOptions defaults) {
  const Status applied = internal::ApplyLayers({.environment = environ}, defaults);
  if (!applied.ok()) return applied;
  return defaults;
}

ClusterNode::ClusterNode(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ClusterNode::~ClusterNode() = default;

Status ClusterNode::RunUntilSignal() { return impl_->RunUntilSignal(); }
Status ClusterNode::Stop() { return impl_->Stop(); }
Status ClusterNode::Drain(Duration timeout) { return impl_->membership().Drain(timeout); }
Status ClusterNode::Undrain() { return impl_->membership().Undrain(); }
Datacenters& ClusterNode::datacenters() { return impl_->datacenters(); }
System& ClusterNode::system() { return impl_->system(); }
std::string ClusterNode::admin_address() const { return impl_->admin().address(); }
std::string ClusterNode::http_address() const { return impl_->http_address(); }
const std::string& ClusterNode::name() const { return impl_->name(); }
std::vector<ClusterMember> ClusterNode::Members() const { return impl_->membership().Members(); }
Status ClusterNode::WaitForMembers(size_t count, Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  if (Status there = impl_->membership().WaitForMembers(count, timeout); !there.ok()) return there;
  // A member may be in the view a moment before gossip lists it. One of an older version never is.
  const Duration rest = std::min(deadline - SystemClock().Now(), kGossipPatience);
  gossip()->WaitForMembers(count, rest).IgnoreError();
  return absl::OkStatus();
}

std::shared_ptr<gossip::Gossip> ClusterNode::gossip() const { return impl_->membership().gossip(); }

StatusOr<remoting::ByteStream> ClusterNode::OpenStream(std::string_view node, std::string_view name,
                                                       const remoting::StreamOptions& options) {
  const StatusOr<remoting::PeerAddress> peer =
      internal::FindNode(node, impl_->membership().ActiveMembers());
  if (!peer.ok()) return peer.status();
  return impl_->wire().streams().Open(*peer, name, options);
}

StatusOr<remoting::StreamListener> ClusterNode::ListenForStreams(
    std::string_view name, const remoting::StreamOptions& options) {
  return impl_->wire().streams().Listen(name, options);
}

StatusOr<remoting::ByteStream> ClusterNode::WrapSocket(int socket,
                                                       const remoting::StreamOptions& options) {
  return impl_->wire().streams().WrapSocket(socket, options);
}

remoting::NetworkStats ClusterNode::network_stats() const { return impl_->wire().stats(); }

}  // namespace quern
