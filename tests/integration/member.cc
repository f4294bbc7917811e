#include "member.h"

#include <utility>

#include "quern/cluster/nats_control_plane.h"
#ifdef QUERN_FAULTS_WITH_ETCD
#include "quern/cluster/etcd_control_plane.h"
#endif

namespace quern::faults {
namespace {

StatusOr<std::unique_ptr<cluster::ControlPlane>> ConnectTo(const Options& given,
                                                           const std::string& name, Duration lease,
                                                           Logger* logger) {
  const std::string url = given.Text("url");
#ifdef QUERN_FAULTS_WITH_ETCD
  if (url.starts_with("etcd:")) {
    cluster::EtcdControlPlaneOptions etcd{
        .url = url, .cluster = name, .lease_ttl = lease, .logger = logger};
    etcd.security.allow_clear_text = true;
    return cluster::EtcdControlPlane::Connect(etcd);
  }
#endif
  cluster::NatsControlPlaneOptions options{
      .url = url, .cluster = name, .lease_ttl = lease, .logger = logger};
  options.bucket = given.Text("bucket");
  options.security.allow_clear_text = true;  // the namespaces reach nothing but each other
  return cluster::NatsControlPlane::Connect(options);
}

}  // namespace

StatusOr<std::unique_ptr<Member>> Member::Connect(const Options& options) {
  std::unique_ptr<Member> member(new Member);
  member->cluster_ = options.Text("cluster", "faults");
  member->id_ = options.Text("id");
  member->role_ = options.Text("roles");
  member->listen_ = options.Text("listen");
  member->exit_locks_ = options.Text("exit_locks");
  member->lease_ = cluster::LeaseTimes().DividedBy(options.Number("divide", 1));
  if (const int64_t leases = options.Number("outage_leases", 0); leases != 0) {
    member->lease_.outage_max = member->lease_.length * leases;
  }
  member->logger_ = StderrLogger(member->id_, LogLevel::kWarn, LogFormat::kText, SystemClock());
  for (auto* plane : {&member->records_, &member->leases_, &member->states_}) {
    auto connected =
        ConnectTo(options, member->cluster_, member->lease_.length, member->logger_.get());
    if (!connected.ok()) return connected.status();
    *plane = *std::move(connected);
  }
  auto io = remoting::AsioIo::Start({.name = "state-io"});
  if (!io.ok()) return io.status();
  member->io_ = *std::move(io);
  member->store_ = std::make_unique<cluster::ControlPlaneStateStore>(
      *member->states_, *member->io_,
      cluster::ControlPlaneStateStoreOptions{.cluster = member->cluster_, .writer = member->id_});

  SystemOptions system{.name = member->id_};
  system.logger = member->logger_.get();
  const std::string store = options.Text("store");
  if (store == "own") system.state_store = &member->own_store_;
  if (store.empty()) system.state_store = member->store_.get();
  member->system_ = std::make_unique<System>(system);
  return member;
}

Status Member::Join(std::function<void(const Status& why)> on_evicted) {
  node_.reset();
  cluster::NodeOptions options;
  options.cluster_id = cluster_;
  options.node_id = id_;
  if (!role_.empty()) options.roles = {role_};
  if (!listen_.empty()) {
    options.listen_address = listen_;
    options.security.insecure = true;  // the namespaces reach nothing but each other
  }
  options.exit_lock_folder = exit_locks_;
  options.records = records_.get();
  options.leases = leases_.get();
  options.lease = lease_;
  options.on_evicted = std::move(on_evicted);
  options.logger = logger_.get();
  auto started = cluster::Node::Start(*system_, std::move(options));
  if (!started.ok()) return started.status();
  node_ = *std::move(started);
  return absl::OkStatus();
}

}  // namespace quern::faults
