#include "server_list.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/nats_members.h"

namespace quern::cluster {
namespace {

using remoting::Address;

Status InvalidMembers(const std::string& problem) {
  return absl::InvalidArgumentError("members: " + problem);
}

StatusOr<ListedServer> ParseServer(const std::string& entry) {
  const std::string advice = ": write HOST, HOST:PORT or NODE=HOST:PORT";
  const size_t equals = entry.rfind('=');
  std::string place = entry.substr(equals + 1);  // all of it if there is no '='
  if (place.ends_with(']') || place.find(':') == std::string::npos) {
    place += ":" + std::to_string(NatsMembers::kDefaultPort);
  }
  const StatusOr<Address> address = Address::Parse(place);
  if (equals == 0 || !address.ok() || address->kind == Address::Kind::kUnix ||
      address->scheme != Address::Scheme::kNone) {
    return InvalidMembers("\"" + entry + "\" is malformed" + advice);
  }
  if (address->IsWildcard()) {
    return InvalidMembers("\"" + entry + "\" cannot be dialled: name an address of the machine");
  }
  if (address->port == 0 || address->port == UINT16_MAX) {
    return InvalidMembers("\"" + entry +
                          "\" needs a port from 1 to 65534; it also uses the next one");
  }
  return ListedServer{equals == std::string::npos ? address->host : entry.substr(0, equals),
                      *address};
}

Status CheckApart(const ListedServer& a, const ListedServer& b) {
  if (a.node == b.node) {
    return InvalidMembers("the node " + a.node +
                          " is listed twice: write NODE=HOST:PORT with the name of each node");
  }
  if (a.address.host == b.address.host && std::abs(a.address.port - b.address.port) < 2) {
    return InvalidMembers(a.ToString() + " and " + b.ToString() +
                          " overlap, because each server also uses the port after its own");
  }
  if (a.address.IsLoopback() != b.address.IsLoopback()) {
    return InvalidMembers(a.ToString() + " and " + b.ToString() +
                          " cannot reach each other: use loopback for all three, or for none");
  }
  return absl::OkStatus();
}

}  // namespace

std::string ListedServer::Name() const { return EscapeKeyToken(node); }

std::string ListedServer::RouteAddress() const {
  Address route = address;
  ++route.port;
  return route.HostAndPort();
}

std::string ListedServer::ToString() const { return node + " at " + address.HostAndPort(); }

StatusOr<ServerList> ServerList::Parse(std::string_view text) {
  // This comes before the split, because an error about one entry could show a piece of a password.
  if (text.find('@') != std::string_view::npos) {
    return InvalidMembers(
        "the list takes no credentials, because the cluster's key secures the servers");
  }
  if (text.ends_with('/')) text.remove_suffix(1);
  ServerList list;
  const std::vector<std::string> entries =
      absl::StrSplit(std::string(text), ',', absl::SkipWhitespace());
  for (const std::string& entry : entries) {
    StatusOr<ListedServer> server = ParseServer(std::string(absl::StripAsciiWhitespace(entry)));
    if (!server.ok()) return server.status();
    for (const ListedServer& other : list.servers) {
      if (Status apart = CheckApart(other, *server); !apart.ok()) return apart;
    }
    list.servers.push_back(*std::move(server));
  }
  if (list.servers.size() != NatsMembers::kCount) {
    return InvalidMembers("the list has " + std::to_string(list.servers.size()) +
                          " nodes: name exactly the three that run a server, as in "
                          "members://web-1,web-2,web-3; further nodes get the same list");
  }
  std::ranges::sort(list.servers, {}, &ListedServer::node);
  return list;
}

const ListedServer* ServerList::Find(std::string_view node) const {
  const auto found = std::ranges::find(servers, node, &ListedServer::node);
  return found == servers.end() ? nullptr : &*found;
}

std::string ServerList::ClusterName(std::string_view cluster) const {
  std::string name = EscapeKeyToken(cluster);
  for (const ListedServer& server : servers) name += "+" + server.Name();
  return name;
}

std::string ServerList::Nodes() const {
  std::string nodes;
  for (const ListedServer& server : servers) nodes += (nodes.empty() ? "" : ", ") + server.node;
  return nodes;
}

}  // namespace quern::cluster
