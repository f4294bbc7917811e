#include "quern/cluster/internal/nats_servers.h"

#include <algorithm>
#include <set>

#include "nats_limits.h"
#include "nats_server_info.h"
#include "quern/cluster/keys.h"
#include "quern/support/nats_url.h"

namespace quern::cluster {

bool NatsServers::Server::MayLoseWrites() const { return !IsVersionFrom(version, 2, 15, 2); }

NatsServers NatsServers::Survey(const std::string& url) {
  return Survey(url, kNatsGreetingTimeout);
}

// An announced address that is silent does not count, because a server announces all its interfaces.
NatsServers NatsServers::Survey(const std::string& url, Duration timeout) {
  const StatusOr<support::NatsUrls> urls = support::NatsUrls::Parse(url);
  if (!urls.ok()) return {};
  std::vector<std::string> addresses;
  const auto add = [&](const std::vector<std::string>& more) {
    for (const std::string& address : more) {
      if (std::ranges::count(addresses, address) == 0) addresses.push_back(address);
    }
  };
  add(urls->Addresses());
  const size_t named = addresses.size();
  NatsServers servers;
  std::set<std::string> ids;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const StatusOr<ServerInfo> info = ReadServerInfo(addresses[i], timeout);
    if (!info.ok() && i < named) ++servers.silent;
    if (!info.ok() || !ids.insert(info->id).second) continue;
    servers.running.push_back({info->name, addresses[i], info->version});
    add(info->cluster_addresses);
  }
  return servers;
}

bool NatsServers::CanReplicate() const {
  return std::ranges::all_of(running, &HasAtomicReplicas, &Server::version);
}

// The escape character '=' is not allowed in the name of a bucket, so '_' replaces it.
std::string BucketOf(const std::string& cluster) {
  std::string name;
  for (const char c : cluster) {
    if (c == '_') {
      name += "__";
    } else {
      for (const char e : EscapeKeyToken(std::string_view(&c, 1)))
        name.push_back(e == '=' ? '_' : e);
    }
  }
  return name;
}

}  // namespace quern::cluster
