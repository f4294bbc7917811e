#include "tools/dev/sites.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <utility>

#include "quern/support/private_files.h"

namespace quern::tools::dev {
namespace {

// Returns the folder of sockets of a datacenter, relative to that of the cluster.
std::string SocketsFolder(const std::string& datacenter) {
  return datacenter.empty() ? "outside" : "in-" + datacenter;
}

std::string SocketName(const NodeName& name) { return name.datacenter + "." + name.node; }

std::string SocketPath(const std::string& seen_from, const NodeName& name) {
  return SocketsFolder(seen_from) + "/" + SocketName(name);
}

// The path of a socket has at most 107 bytes, so the launcher also names its folder by a descriptor.
std::string UnixAddress(int folder, const std::string& path) {
  return "unix:/dev/fd/" + std::to_string(folder) + "/" + path;
}

}  // namespace

StatusOr<std::unique_ptr<Sites>> Sites::Start(const Plan& plan, const std::string& folder) {
  std::unique_ptr<Sites> sites(new Sites(plan, folder));
  // PostgreSQL may run as another user. The servers demand passwords, and the nodes' sockets are private.
  auto io = remoting::AsioIo::Start(
      {.name = "dev-relay", .spin = Duration::zero(), .beyond_loopback = true});
  if (!io.ok()) return io.status();
  sites->io_ = *std::move(io);
  sites->io_->Run([&] {
    sites->relay_ = std::make_unique<Relay>(sites->io_->transport(), *sites->io_, SystemClock(),
                                            SystemRandom());
  });
  Status status = sites->StartServers();
  if (status.ok()) status = sites->MakeFolders();
  if (status.ok()) status = sites->AddRoutesBetweenNodes();
  if (!status.ok()) return status;
  return sites;
}

Sites::~Sites() {
  if (io_ != nullptr) io_->Run([this] { relay_.reset(); });
}

Status Sites::StartServers() {
  const std::string& data = plan_.data.empty() ? folder_ : plan_.data;
  for (const std::string& name : plan_.Sites()) {
    auto server = cluster::NatsServer::Start(
        {.data_folder = data + "/nats-" + name, .name = name, .sync_always = plan_.replicated});
    if (!server.ok()) return server.status();
    servers_[name] = *std::move(server);
  }
  if (plan_.postgres) {
    StatusOr<std::unique_ptr<Database>> database = Database::Start(data);
    if (!database.ok()) return database.status();
    database_ = *std::move(database);
  }
  return plan_.datacenters.empty() ? absl::OkStatus() : StartSharedStores(data);
}

Status Sites::StartSharedStores(const std::string& data) {
  const auto add = [this](const std::string& name,
                          const std::vector<std::string>& users) -> SharedStore& {
    return shared_.try_emplace(name, plan_, name, users, std::bind_front(&Sites::AddRoute, this))
        .first->second;
  };
  SharedStore& global = add(std::string(kGlobal), plan_.datacenters);
  Status status = global.StartNats(data);
  if (status.ok() && database_ != nullptr) status = global.Use(*database_);
  for (const Region& region : plan_.regions) {
    if (!status.ok()) return status;
    if (!plan_.postgres) {
      status = add(region.name, region.datacenters).StartNats(data);
      continue;
    }
    const std::string folder = data + "/region-" + region.name;
    support::CreatePrivateFolder(folder);  // the start reports a failure
    StatusOr<std::unique_ptr<Database>> database = Database::Start(folder);
    if (!database.ok()) return database.status();
    status = add(region.name, region.datacenters)
                 .Use(*region_databases_.emplace_back(*std::move(database)));
  }
  return status;
}

std::string Sites::ControlPlaneOf(const std::string& site) const {
  return servers_.contains(site) ? servers_.at(site)->url() : shared_.at(site).NatsUrl("");
}

Status Sites::MakeFolders() {
  if (!has_links()) return absl::OkStatus();
  folder_fd_ = support::Fd(::open(folder_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!folder_fd_.valid()) return absl::ErrnoToStatus(errno, "cannot open " + folder_);
  const std::filesystem::path root = folder_;
  for (const NodeName& name : plan_.NodeNames()) {
    const std::filesystem::path own = root / SocketPath(name.datacenter, name);
    const std::filesystem::path outside = root / SocketPath("", name);
    std::error_code error;
    std::filesystem::create_directory(own.parent_path(), error);
    if (!error) std::filesystem::create_directory(outside.parent_path(), error);
    if (!error) std::filesystem::create_symlink(own, outside, error);
    if (error) return absl::ErrnoToStatus(error.value(), "cannot write in " + folder_);
  }
  return absl::OkStatus();
}

StatusOr<std::string> Sites::AddRoute(Relay::Route route) {
  StatusOr<std::string> address;
  io_->Run([&] { address = relay_->Add(std::move(route)); });
  return address;
}

Status Sites::AddRoutesBetweenNodes() {
  for (const std::string& from : plan_.datacenters) {
    for (const NodeName& to : plan_.NodeNames()) {
      if (to.datacenter == from) continue;
      const StatusOr<std::string> added =
          AddRoute({.listen = UnixAddress(folder_fd_.get(), SocketPath(from, to)),
                    .target = UnixAddress(folder_fd_.get(), SocketPath(to.datacenter, to)),
                    .link = LinkBetween(from, to.datacenter),
                    .round_trip = plan_.RoundTrip(from, to.datacenter),
                    .loss = plan_.loss});
      if (!added.ok()) return added.status();
    }
  }
  return absl::OkStatus();
}

void Sites::AddSharedStores(const std::string& datacenter, Setting& setting) const {
  const auto set = [&](const char* variable, const std::string& value) {
    if (!value.empty()) setting.variables[variable] = value;
  };
  const SharedStore& global = shared_.at(std::string(kGlobal));
  set("QUERN_GLOBAL_CONTROL_PLANE", global.NatsUrl(datacenter));
  set("QUERN_GLOBAL_STATE_STORE", global.DatabaseUrl(datacenter));
  set("QUERN_GLOBAL_LEADERS", global.leaders());
  const Region* const region = Region::Of(plan_.regions, datacenter);
  if (region == nullptr) return;
  const SharedStore& store = shared_.at(region->name);
  set("QUERN_REGION", region->name);
  set("QUERN_REGION_STATE_STORE",
      plan_.postgres ? store.DatabaseUrl(datacenter) : store.NatsUrl(datacenter));
  set("QUERN_REGION_LEADERS", store.leaders());
}

// The program's own folder would remember these stores, and report those of the next run as lost.
Setting Sites::SettingOfNodes(const std::string& datacenter) const {
  Setting setting = SettingOf(datacenter);
  const auto names_data = [](const std::string& entry) { return entry.starts_with("QUERN_DATA="); };
  if (!plan_.program.empty() && plan_.data.empty() &&
      std::ranges::none_of(setting.Environment(), names_data))
    setting.variables["QUERN_DATA"] = folder_ + "/nodes-" + datacenter;
  return setting;
}

Setting Sites::SettingOf(const std::string& datacenter) const {
  Setting setting;
  auto& variables = setting.variables;
  variables["QUERN_CLUSTER"] = plan_.cluster;
  variables["QUERN_ALLOW_OLD_NATS_SERVER"] =
      "yes";  // no data here is meant to outlast a power failure
  if (servers_.contains(datacenter)) variables["QUERN_CONTROL_PLANE"] = ControlPlaneOf(datacenter);
  if (!datacenter.empty()) variables["QUERN_DATACENTER"] = datacenter;
  if (database_ != nullptr) variables["QUERN_STATE_STORE"] = database_->UrlAt(database_->address());
  if (!plan_.datacenters.empty()) AddSharedStores(datacenter, setting);
  if (plan_.lease) {
    const auto lease = std::chrono::ceil<std::chrono::milliseconds>(*plan_.lease);
    variables["QUERN_LEASE"] = std::to_string(lease.count()) + "ms";
  }
  if (has_links()) setting.sockets_folder = folder_ + "/" + SocketsFolder(datacenter);
  return setting;
}

std::string Sites::AddressOf(const NodeName& name) const {
  return has_links() ? UnixAddress(kSocketsFd, SocketName(name)) : "";
}

void Sites::SetCuts(std::set<Link> cuts) {
  cuts_ = std::move(cuts);
  io_->Run([this] { relay_->SetCuts(cuts_); });
}

}  // namespace quern::tools::dev
