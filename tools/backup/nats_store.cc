// The Store in NATS. A bucket keeps no earlier values, so a read shows one moment only if no write has
// happened meanwhile.

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_control_plane.h"
#include "tools/backup/nats_stream.h"
#include "tools/backup/open_store.h"
#include "tools/backup/plane_store.h"
#include "tools/replicas/jetstream_api.h"

namespace quern::tools {
namespace {

constexpr size_t kStatesPerWriteCheck = 1024;

class NatsStore final : public PlaneStore {
 public:
  // `server` may be null.
  NatsStore(std::string name, const StoreOwner& owner,
            std::unique_ptr<cluster::LocalNatsServer> server, JetStreamApi api)
      : PlaneStore(std::move(name), owner, ""),
        server_(std::move(server)),
        api_(std::move(api)),
        queues_(NatsQueuesOf(api_, owner.Place())) {}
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
    return NatsStream(api_, "KV_" + bucket).ForEachSubject([&](NatsStream::Message last) {
      if (last.payload.empty() || !last.subject.starts_with(root)) return absl::OkStatus();
      return VisitState({last.subject.substr(root.size()), std::move(last.payload), last.sequence},
                        visit);
    });
  }

  const std::unique_ptr<cluster::LocalNatsServer> server_;
  JetStreamApi api_;
  const std::unique_ptr<Queues> queues_;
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

}  // namespace

OpenedStore OpenNatsStore(const StoreAddress& address, const StoreAccess& access, StoreUse use) {
  const bool must_exist = use != StoreUse::kCreate;
  std::string url = address.text;
  cluster::NatsSecurity security;
  std::unique_ptr<cluster::LocalNatsServer> server;
  if (address.kind == StoreAddress::Kind::kLocal) {
    std::error_code ignored;
    if (must_exist && !std::filesystem::exists(address.text + "/jetstream", ignored)) {
      return UnknownOwner(address.ToString(), access.owner);
    }
    auto started = cluster::LocalNatsServer::Start(
        {.data_folder = address.text, .start_timeout = kStoreCallTimeout, .logger = access.logger});
    if (!started.ok()) return started.status();
    server = *std::move(started);
    url = server->url();
  } else {
    security = {.ca_file = access.ca_file,
                .certificate_file = access.certificate_file,
                .private_key_file = access.private_key_file,
                .credentials_file = url.find('@') == url.npos ? access.credentials_file : ""};
  }
  StatusOr<JetStreamApi> api = JetStreamApi::Create(url, security);
  if (!api.ok()) return api.status();
  if (must_exist) {
    const Status known = CheckHasBuckets(*api, address.ToString(), access.owner);
    if (!known.ok()) return known;
  }
  auto plane = cluster::NatsControlPlane::Connect({.url = url,
                                                   .cluster = access.owner.Place(),
                                                   .replicas = access.replicas,
                                                   .lease_ttl = access.lease,
                                                   .logger = access.logger,
                                                   .security = security});
  if (!plane.ok()) return plane.status();
  auto store = std::make_unique<NatsStore>(address.ToString(), access.owner, std::move(server),
                                           *std::move(api));
  if (Status started = store->Start(*std::move(plane), must_exist); !started.ok()) return started;
  return store;
}

}  // namespace quern::tools
