// The three servers of NatsMembers, as the option `members` lists them. A value type.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_SERVER_LIST_H_
#define QUERN_CLUSTER_SRC_MEMBERS_SERVER_LIST_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/remoting/internal/address.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct ListedServer {
  std::string node;
  remoting::Address address;  // for clients

  // Returns the name of the server in NATS, from which Raft derives its identity.
  std::string Name() const;
  std::string RouteAddress() const;  // "host:port" for the other servers
  std::string ToString() const;      // "web-1 at 10.0.0.5:7100"
};

struct ServerList {
  // Parses "[NODE=]HOST[:PORT],..".
  //   INVALID_ARGUMENT  The message says what to write.
  static StatusOr<ServerList> Parse(std::string_view text);

  // Returns the server of that node, or null.
  const ListedServer* Find(std::string_view node) const;

  // Returns the name of the NATS cluster: "shop+web-1+web-2+web-3". Servers refuse routes from a
  // cluster of another name, so a node with another list cannot join their Raft groups. Addresses are
  // no part of it, because they may change.
  std::string ClusterName(std::string_view cluster) const;

  std::string Nodes() const;  // "web-1, web-2, web-3"

  std::vector<ListedServer> servers;  // in the order of their nodes' names
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_SERVER_LIST_H_
