// A program outside a cluster that uses its grains and actors. It needs the addresses of some nodes,
// and no control plane.
//
//   auto client = quern::ClusterClient::Connect(
//       {.cluster = "shop", .nodes = {"10.0.0.5:7000", "10.0.0.6:7000"}, .key_file = "web.keys"});
//   if (!client.ok()) {
//     std::cerr << client.status().message() << "\n";
//     return 1;
//   }
//   auto count = (*client)->Grain<CartApi>("alice").Ask(Add{"tea"});
//   auto reader = (*client)->OnNode("web-2").Spawn<ReaderApi>("reader", arguments);
//   auto found = (*client)->Find<ReaderApi>("//web-2/reader");
//
// One of the nodes is asked where a grain is. Messages then go straight to the node that has it. A
// node that does not answer is left out for some seconds. All calls fail with the codes that they
// have on a node; UNAVAILABLE names the nodes that were asked, with the reasons.
//
// The client has a System of its own, which hosts actors but no grains. Actors in the cluster can
// send to them by the Refs that they get in messages, because the client keeps two connections to
// each node. When the client is gone, such messages fail with UNAVAILABLE. The topics of this System
// are its own, not those of the cluster.
//
// The nodes may belong to several datacenters. The client uses the one that answers first, and
// another one while that is away.
//
// With keys or certificates, the nodes decide what a client may do (ClusterNodeOptions::client_rules).
// A refused call fails with PERMISSION_DENIED, and the message names the missing rule. Environment
// variables are not read.
//
// All methods are thread-safe.

#ifndef QUERN_NODE_CLUSTER_CLIENT_H_
#define QUERN_NODE_CLUSTER_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/cluster_member.h"
#include "quern/remoting/streams.h"
#include "quern/remoting/wire_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_options.h"

namespace quern {

// How a client chooses the node that it asks next.
enum class ClientBalance : uint8_t {
  kByTurns,
  kAtRandom,
  kByLoad,  // the node with the fewest unanswered requests of this client
};

struct ClusterClientOptions {
  std::string cluster = {};  // as the nodes name it; required
  // The HOST:PORT or unix:/PATH of at least one node. While none of them answers, the client asks
  // other nodes that it has learned of.
  std::vector<std::string> nodes = {};

  // Nodes on other machines need a key or certificates, or `insecure`. All are paths of files, which
  // `quern keys --role` and `quern certificates --client` make.
  std::string key_file = {};
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string ca_file = {};
  bool insecure = false;

  // For logs; need not be unique. Empty: the name in the certificate, or the host's with a random
  // suffix.
  std::string name = {};
  ClientBalance balance = ClientBalance::kByTurns;
  Duration connect_timeout = std::chrono::seconds(10);  // of Connect()
  Duration node_timeout = std::chrono::seconds(2);      // after it, another node is asked

  // All other options of the System, such as its logger and default_ask_timeout.
  SystemOptions system = {};

  remoting::WireOptions wire = {};  // compression, connections, sizes and flow control
};

class ClusterClient {
 public:
  // Connects, and returns when a node has answered. Blocks the thread.
  //   INVALID_ARGUMENT  An option is invalid; the message names it.
  //   UNAVAILABLE       No node answers; the message names all of them, each with the reason.
  //   Other codes       A key or certificate cannot be read.
  static StatusOr<std::unique_ptr<ClusterClient>> Connect(ClusterClientOptions options);

  // Stops the actors of the System, then closes the connections. Blocks the thread.
  ~ClusterClient();
  ClusterClient(const ClusterClient&) = delete;
  ClusterClient& operator=(const ClusterClient&) = delete;

  // Returns the System, which lives as long as this object.
  System& system();

  // Shortcuts for the same methods of system(). Spawn() is for actors of the client itself.
  template <typename Api>
  Ref<Api> Grain(std::string_view key, std::string_view kind = {}) {
    return system().template Grain<Api>(key, kind);
  }
  template <typename A, typename... Args>
  auto Spawn(Args&&... args) {
    return system().template Spawn<A>(std::forward<Args>(args)...);
  }
  template <typename Api>
  StatusOr<Ref<Api>> Find(std::string_view path) {
    return system().template Find<Api>(path);
  }
  Datacenter OnNode(std::string_view name) { return system().OnNode(name); }
  Datacenter OnRole(std::string_view role) { return system().OnRole(role); }

  const std::string& name() const;

  // Returns the active nodes in the order of joining, as one of them has reported within the last
  // seconds.
  std::vector<ClusterMember> Members() const;

  // As the methods of ClusterNode. A client cannot listen for streams, because nodes cannot dial it.
  StatusOr<remoting::ByteStream> OpenStream(std::string_view node, std::string_view name,
                                            const remoting::StreamOptions& options = {});
  StatusOr<remoting::ByteStream> WrapSocket(int socket,
                                            const remoting::StreamOptions& options = {});
  remoting::NetworkStats network_stats() const;

 private:
  class Impl;

  explicit ClusterClient(std::unique_ptr<Impl> impl);

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern

#endif  // QUERN_NODE_CLUSTER_CLIENT_H_
