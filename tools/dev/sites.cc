#include "tools/dev/sites.h"

#include <fcntl.h>

#include <cerrno>
#include <filesystem>
#include <utility>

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
  if (Status started = sites->StartServers(); !started.ok()) return started;
  if (Status made = sites->MakeFolders(); !made.ok()) return made;
  auto io = remoting::AsioIo::Start({.name = "dev-relay", .spin = Duration::zero()});
  if (!io.ok()) return io.status();
  sites->io_ = *std::move(io);
  Status added;
  sites->io_->Run([&] { added = sites->AddRoutes(); });
  if (!added.ok()) return added;
  return sites;
}

Sites::~Sites() {
  if (io_ != nullptr) io_->Run([this] { relay_.reset(); });
}

Status Sites::StartServers() {
  const std::string& data = plan_.data.empty() ? folder_ : plan_.data;
  std::vector<std::string> names = plan_.Sites();
  if (!plan_.datacenters.empty()) names.emplace_back(kGlobal);
  for (const std::string& name : names) {
    auto server = cluster::NatsServer::Start(
        {.data_folder = data + "/nats-" + name, .name = name, .sync_always = false});
    if (!server.ok()) return server.status();
    servers_[name] = *std::move(server);
  }
  if (!plan_.postgres) return absl::OkStatus();
  StatusOr<std::unique_ptr<Database>> database = Database::Start(data);
  if (!database.ok()) return database.status();
  database_ = *std::move(database);
  return absl::OkStatus();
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

Status Sites::AddRoutes() {
  relay_ = std::make_unique<Relay>(io_->transport(), *io_, SystemClock(), SystemRandom());
  const std::string global(kGlobal);
  for (const std::string& from : plan_.datacenters) {
    const StatusOr<std::string> to_global =
        relay_->Add({.listen = "127.0.0.1:0",
                     .target = "127.0.0.1:" + std::to_string(servers_.at(global)->port()),
                     .link = LinkBetween(from, global)});
    if (!to_global.ok()) return to_global.status();
    global_urls_[from] = "nats://" + *to_global;
    if (database_ != nullptr) {
      const StatusOr<std::string> to_database = relay_->Add({.listen = "127.0.0.1:0",
                                                             .target = database_->address(),
                                                             .link = LinkBetween(from, global)});
      if (!to_database.ok()) return to_database.status();
      global_database_urls_[from] = database_->UrlAt(*to_database);
    }

    for (const NodeName& to : plan_.NodeNames()) {
      if (to.datacenter == from) continue;
      const StatusOr<std::string> added =
          relay_->Add({.listen = UnixAddress(folder_fd_.get(), SocketPath(from, to)),
                       .target = UnixAddress(folder_fd_.get(), SocketPath(to.datacenter, to)),
                       .link = LinkBetween(from, to.datacenter),
                       .round_trip = plan_.round_trip,
                       .loss = plan_.loss});
      if (!added.ok()) return added.status();
    }
  }
  return absl::OkStatus();
}

Setting Sites::SettingOf(const std::string& datacenter) const {
  Setting setting;
  auto& variables = setting.variables;
  variables["QUERN_CLUSTER"] = plan_.cluster;
  variables["QUERN_ALLOW_OLD_NATS_SERVER"] = "yes";  // these servers never sync their data
  if (servers_.contains(datacenter)) variables["QUERN_CONTROL_PLANE"] = ControlPlaneOf(datacenter);
  if (!datacenter.empty()) variables["QUERN_DATACENTER"] = datacenter;
  if (!plan_.datacenters.empty()) {
    variables["QUERN_GLOBAL_CONTROL_PLANE"] =
        datacenter.empty() ? ControlPlaneOf(std::string(kGlobal)) : global_urls_.at(datacenter);
  }
  if (database_ != nullptr) variables["QUERN_STATE_STORE"] = database_->UrlAt(database_->address());
  if (global_database_urls_.contains(datacenter))
    variables["QUERN_GLOBAL_STATE_STORE"] = global_database_urls_.at(datacenter);
  if (database_ != nullptr && datacenter.empty() && !plan_.datacenters.empty())
    variables["QUERN_GLOBAL_STATE_STORE"] = database_->UrlAt(database_->address());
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
