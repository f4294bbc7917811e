// A program outside a cluster that calls it. It needs the addresses of some nodes, and no control
// plane. Programs usually take quern::ClusterClient (quern/cluster_client.h), which has a System of
// its own.
//
//   quern::System system("web");
//   auto client = quern::cluster::Client::Connect(
//       system, {.cluster_id = "shop", .nodes = {"10.0.0.5:7000", "10.0.0.6:7000"}});
//   auto count = system.Grain<CartApi>("alice").Ask(Add{"tea"});
//
// A client asks one of the nodes where a grain is. Messages then go straight to the node that has
// it. Grains are not hosted here; actors are reached by the Refs that the client sends, because it
// keeps two connections to each node.
//
// All methods are thread-safe.

#ifndef QUERN_CLUSTER_CLIENT_H_
#define QUERN_CLUSTER_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/node.h"
#include "quern/remoting/security.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

// How a client chooses the node that it asks next.
enum class Balance : uint8_t {
  kByTurns,
  kAtRandom,
  kByLoad,  // the one with the fewest unanswered requests of this client, then by turns
};

struct ClientOptions {
  std::string cluster_id{};
  std::string client_id = "client";  // of certificates and logs; need not be unique
  // The HOST:PORT or unix:/PATH of at least one node. If none of them answers, other nodes that the
  // client knows from before are asked.
  std::vector<std::string> nodes{};
  Balance balance = Balance::kByTurns;
  remoting::SecurityOptions security{};  // required to reach other machines
  Duration connect_timeout = std::chrono::seconds(10);
  Duration node_timeout = std::chrono::seconds(2);  // then the next node is asked
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  Logger* logger = nullptr;  // null: the System's
  remoting::WireOptions wire{};
};

class Client {
 public:
  // Connects, and returns when a node has answered. Blocks the thread.
  //   INVALID_ARGUMENT     An option is invalid; the message names it.
  //   FAILED_PRECONDITION  This System already has a network.
  //   UNAVAILABLE          No node answers; the message names all of them, each with the reason.
  static StatusOr<std::unique_ptr<Client>> Connect(System& system, ClientOptions options);

  // Closes the connections. Outstanding asks fail with UNAVAILABLE or DEADLINE_EXCEEDED.
  virtual ~Client() = default;

  // Returns the members of the cluster, as a node has reported them within the last seconds.
  virtual std::vector<MemberInfo> Members() const = 0;

  virtual Executor& executor() = 0;
  virtual remoting::Network& network() = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CLIENT_H_
