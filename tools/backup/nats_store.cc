// The Store in NATS. A bucket keeps no earlier values, so a read shows one moment only if no write has
// happened meanwhile.

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <utility>
#include <vector>

#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster/nats_members.h"
#include "quern/remoting/internal/address.h"
#include "tools/backup/nats_stream.h"
#include "tools/backup/open_store.h"
#include "tools/backup/plane_store.h"
#include "tools/replicas/jetstream_api.h"

namespace quern::tools {
namespace {

constexpr size_t kStatesPerWriteCheck = 1024;

// The way to the servers of an address.
struct NatsRoute {
  std::string url;
  cluster::NatsSecurity security = {};
  std::unique_ptr<cluster::LocalNatsServer> local = {};
  std::unique_ptr<cluster::NatsMembers> members = {};  // owns the files of `security`
};

class NatsStore final : public PlaneStore {
 public:
  NatsStore(std::string name, const StoreOwner& owner, NatsRoute route, JetStreamApi api)
      : PlaneStore(std::move(name), owner, ""),
        route_(std::move(route)),
        api_(std::move(api)),
        queues_(NatsQueuesOf(api_, route_.url, route_.security, owner.Place())) {}
  ~NatsStore() override { Close(); }

  StatusOr<bool> ReadMoment(bool must_agree, const RecordVisitor& visit) override {
    const StatusOr<cluster::RecordCount> before = Count(cluster::Table::kState);
    if (!before.ok()) return before.status();
    size_t count = 0;
    const auto checked = [&](const StoredState& state) {
      const Status quiet =
          ++count % kStatesPerWriteCheck == 0 ? CheckNoWrite(before->revision) : absl::OkStatus();
      return quiet.ok() ? visit(state) : quiet;
    };
    if (Status read = must_agree ? ForEach(checked) : ForEachKey(visit); !read.ok()) return read;
    const Status quiet = CheckNoWrite(before->revision);
    if (quiet.ok() || (absl::IsAborted(quiet) && !must_agree)) return quiet.ok();
    return quiet;
  }

  Queues* queues() override { return queues_.get(); }
  uint64_t unreadable() const override { return unreadable_; }

 private:
  Status CheckNoWrite(uint64_t revision) {
    const StatusOr<cluster::RecordCount> now = Count(cluster::Table::kState);
    if (!now.ok() || now->revision == revision) return now.status();
    return absl::AbortedError(
        "grains have saved while " + name() +
        " was read, and NATS has no snapshots: stop the nodes, or let `quern backup "
        "--allow-inconsistent` read each state at another moment");
  }

  // Unlike a scan, this finds a state that is saved meanwhile. A deleted key has no payload.
  Status ForEachKey(const RecordVisitor& visit) {
    const std::string bucket = cluster::BucketOf(owner().Place()) + "-state";
    const std::string root = "$KV." + bucket + ".";
    const auto visit_last = [&](NatsStream::Message last) {
      if (last.payload.empty() || !last.subject.starts_with(root)) return absl::OkStatus();
      return VisitState({last.subject.substr(root.size()), std::move(last.payload), last.sequence},
                        visit);
    };
    return NatsStream(api_, "KV_" + bucket).ForEachSubject(visit_last, &unreadable_);
  }

  const NatsRoute route_;
  JetStreamApi api_;
  const std::unique_ptr<Queues> queues_;
  uint64_t unreadable_ = 0;
};

// Looks before the control plane connects, because that creates the buckets.
Status CheckHasBuckets(JetStreamApi& api, const std::string& store, const StoreOwner& owner) {
  const StatusOr<std::vector<std::string>> names = api.StreamNames();
  if (!names.ok()) {
    return {names.status().code(), store + ": " + std::string(names.status().message())};
  }
  const std::string stream = "KV_" + cluster::BucketOf(owner.Place()) + "-state";
  return std::ranges::count(*names, stream) > 0 ? absl::OkStatus() : UnknownOwner(store, owner);
}

StatusOr<std::unique_ptr<cluster::NatsMembers>> StartMembers(const StoreAddress& address,
                                                             const StoreAccess& access,
                                                             const MemberServer& own) {
  const StatusOr<remoting::Address> listen = remoting::Address::Parse(own.listen);
  return cluster::NatsMembers::Start(
      {.cluster = access.owner.Place(),
       .members = address.text.substr(address.text.find("//") + 2),
       .node = own.node,
       .data = own.data,
       .key_file = access.key_file,
       .insecure = access.insecure,
       .listen_host = listen.ok() && listen->IsWildcard() ? listen->host : "",
       .logger = access.logger,
       .allow_old_server = true});  // its node decides that when it starts
}

StatusOr<NatsRoute> FindRoute(const StoreAddress& address, const StoreAccess& access,
                              bool must_exist) {
  if (address.kind == StoreAddress::Kind::kMembers) {
    auto members = StartMembers(address, access, {});
    if (!members.ok()) return members.status();
    return NatsRoute{.url = (*members)->url(),
                     .security = (*members)->security(),
                     .members = *std::move(members)};
  }
  if (address.kind == StoreAddress::Kind::kNats) {
    return NatsRoute{
        .url = address.text,
        .security = {.ca_file = access.ca_file,
                     .certificate_file = access.certificate_file,
                     .private_key_file = access.private_key_file,
                     .credentials_file = address.takes_credentials() ? access.credentials_file : "",
                     .allow_clear_text = access.allow_clear_text}};
  }
  std::error_code ignored;
  if (must_exist && !std::filesystem::exists(address.text + "/jetstream", ignored)) {
    return UnknownOwner(address.ToString(), access.owner);
  }
  auto local = cluster::LocalNatsServer::Start(
      {.data_folder = address.text, .start_timeout = kStoreCallTimeout, .logger = access.logger});
  if (!local.ok()) return local.status();
  return NatsRoute{.url = (*local)->url(), .local = *std::move(local)};
}

}  // namespace

Status ServeMember(const StoreAddress& address, const StoreAccess& access,
                   const MemberServer& own) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  const auto members = StartMembers(address, access, own);
  if (!members.ok()) return members.status();
  if (!(*members)->has_server()) {
    return absl::FailedPreconditionError("set QUERN_NODE to one of the nodes of " +
                                         address.ToString());
  }
  std::cout << "The server of " << own.node << " runs. End it with Ctrl-C before the node starts.\n"
            << std::flush;
  int received = 0;
  sigwait(&signals, &received);
  return absl::OkStatus();
}

OpenedStore OpenNatsStore(const StoreAddress& address, const StoreAccess& access, StoreUse use) {
  const bool must_exist = use != StoreUse::kCreate;
  StatusOr<NatsRoute> route = FindRoute(address, access, must_exist);
  if (!route.ok()) return route.status();
  const bool of_members = route->members != nullptr;
  StatusOr<JetStreamApi> api = JetStreamApi::Create(route->url, route->security);
  if (!api.ok()) return api.status();
  if (of_members && absl::IsUnavailable(api->StreamNames().status())) {
    return absl::UnavailableError("the servers of " + address.ToString() +
                                  " do not answer: while the nodes are stopped, run `quern restore "
                                  "--serve` with the variables of each");
  }
  if (must_exist) {
    const Status known = CheckHasBuckets(*api, address.ToString(), access.owner);
    if (!known.ok()) return known;
  }
  auto plane = cluster::NatsControlPlane::Connect(
      {.url = route->url,
       .cluster = access.owner.Place(),
       .replicas = of_members ? cluster::NatsMembers::kCount : access.replicas,
       .lease_ttl = access.lease,
       .logger = access.logger,
       .security = route->security});
  if (!plane.ok()) return plane.status();
  auto store = std::make_unique<NatsStore>(address.ToString(), access.owner, *std::move(route),
                                           *std::move(api));
  if (Status started = store->Start(*std::move(plane), must_exist); !started.ok()) return started;
  return store;
}

}  // namespace quern::tools
