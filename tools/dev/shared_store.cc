#include "tools/dev/shared_store.h"

#include <algorithm>
#include <utility>

namespace quern::tools::dev {
namespace {

// A server of a cluster takes the others on the port after its own.
Status ReserveTwoPorts(std::vector<Port>& ports) {
  constexpr int kTriesMax = 100;
  StatusOr<Port> second;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    StatusOr<Port> first = Port::Reserve();
    if (!first.ok()) return first.status();
    second = Port::Reserve(static_cast<uint16_t>(first->number() + 1));
    if (!second.ok() || second->number() < first->number()) continue;
    ports.push_back(*std::move(first));
    ports.push_back(*std::move(second));
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError("no two consecutive ports are free");
}

}  // namespace

std::string SharedStore::Find(const Urls& urls, const std::string& from) {
  const auto found = urls.find(from);
  return found == urls.end() ? "" : found->second;
}

std::vector<std::string> SharedStore::ServerSites() const {
  if (!plan_.replicated || users_.size() < 2) return {name_};
  const auto [first, second] = ChooseServerSites(users_, plan_.regions);
  return {first, second, name_};
}

StatusOr<std::string> SharedStore::RouteOfClient(const std::string& from, const std::string& site,
                                                 const std::string& target) const {
  return add_route_({.listen = "127.0.0.1:0",
                     .target = target,
                     .link = LinkBetween(from, site),
                     .round_trip = plan_.StoreRoundTrip(from, site),
                     .second_link = LinkBetween(from, name_)});
}

Status SharedStore::StartNats(const std::string& folder) {
  const std::vector<std::string> sites = ServerSites();
  const StatusOr<std::string> token = cluster::NatsServer::NewToken();
  if (!token.ok()) return token.status();
  if (sites.size() > 1) {
    if (Status started = StartReplicas(folder, sites, *token); !started.ok()) return started;
    leaders_ = sites[0] + "," + sites[1];
  } else {
    auto server = cluster::NatsServer::Start({.data_folder = folder + "/nats-" + name_,
                                              .name = name_,
                                              .sync_always = plan_.replicated,
                                              .token = *token});
    if (!server.ok()) return server.status();
    servers_.push_back(*std::move(server));
  }
  for (size_t i = 0; i < sites.size(); ++i) {
    const std::string begin = (i == 0 ? "nats://" : ",nats://") + *token + "@";
    const std::string address = "127.0.0.1:" + std::to_string(servers_[i]->port());
    nats_urls_[""] += begin + address;
    for (const std::string& from : users_) {
      const StatusOr<std::string> relayed = RouteOfClient(from, sites[i], address);
      if (!relayed.ok()) return relayed.status();
      nats_urls_[from] += begin + *relayed;
    }
  }
  return absl::OkStatus();
}

// Servers also dial the addresses that the others advertise, which would bypass the relay. So those lead nowhere.
Status SharedStore::StartReplicas(const std::string& folder, const std::vector<std::string>& sites,
                                  const std::string& token) {
  for (size_t i = 0; i < 2 * sites.size(); ++i) {
    if (Status reserved = ReserveTwoPorts(ports_); !reserved.ok()) return reserved;
  }
  for (size_t i = 0; i < sites.size(); ++i) {
    cluster::NatsServerCluster group{
        .name = name_, .host = "127.0.0.1", .advertise = ports_[2 * sites.size() + i].address()};
    for (size_t other = 0; other < sites.size(); ++other) {
      const std::string target = ports_[2 * other + 1].address();
      const StatusOr<std::string> route =
          other == i ? target
                     : add_route_({.listen = "127.0.0.1:0",
                                   .target = target,
                                   .link = LinkBetween(sites[i], sites[other]),
                                   .round_trip = plan_.StoreRoundTrip(sites[i], sites[other])});
      if (!route.ok()) return route.status();
      group.routes.push_back(*route);
    }
    const std::string name = sites[i] == name_ ? name_ + "-witness" : sites[i];
    auto server = cluster::NatsServer::Start({.data_folder = folder + "/nats-" + name_ + "@" + name,
                                              .port = ports_[2 * i].number(),
                                              .name = name,
                                              .cluster = std::move(group),
                                              .token = token});
    if (!server.ok()) return server.status();
    servers_.push_back(*std::move(server));
  }
  return absl::OkStatus();
}

Status SharedStore::Use(const Database& database) {
  database_urls_[""] = database.UrlAt(database.address());
  for (const std::string& from : users_) {
    const StatusOr<std::string> relayed = RouteOfClient(from, name_, database.address());
    if (!relayed.ok()) return relayed.status();
    database_urls_[from] = database.UrlAt(*relayed);
  }
  return absl::OkStatus();
}

}  // namespace quern::tools::dev
