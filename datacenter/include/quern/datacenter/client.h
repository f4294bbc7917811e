// A program outside all datacenters that calls into them. It hosts nothing and joins no cluster,
// and reaches grains and actors through the gateways of the datacenters.
//
//   quern::System system("launcher");
//   quern::datacenter::ClientOptions options;
//   options.cluster_id = "flights";
//   options.global = plane;
//   options.home = rule;
//   auto client = quern::datacenter::Client::Connect(system, options);
//   auto reader = system.InDatacenter("us-west").Spawn<ReaderApi>("reader", arguments);
//   auto totals = system.Grain<AirportApi>("ORD").Ask(GetTotals());
//
// Calls fail as described in datacenter/node.h. Thread-safe.

#ifndef QUERN_DATACENTER_CLIENT_H_
#define QUERN_DATACENTER_CLIENT_H_

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/membership.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"

namespace quern::datacenter {

struct ClientOptions {
  std::string cluster_id;
  std::string client_id = "client";
  cluster::ControlPlane* global = nullptr;  // required; outlives the client
  HomeRule home;                            // required for grain calls
  cluster::LeaseTimes lease;                // the same as the nodes'
  std::vector<std::string> wait_for;        // datacenters for which Connect() waits
  Duration connect_timeout = std::chrono::seconds(30);
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  Logger* logger = nullptr;  // null: the System's
  // Required to reach datacenters on other machines.
  remoting::SecurityOptions security{};
  remoting::WireOptions wire{};
};

class Client {
 public:
  // Connects, and waits for the datacenters in `wait_for`. Blocks the thread. DEADLINE_EXCEEDED
  // names those that are missing.
  static StatusOr<std::unique_ptr<Client>> Connect(System& system, ClientOptions options);

  // Removes its router from the System. Outstanding asks fail with UNAVAILABLE or
  // DEADLINE_EXCEEDED.
  virtual ~Client() = default;

  // Returns all known datacenters.
  virtual std::vector<DatacenterInfo> Datacenters() const = 0;

  // Returns the records of the datacenters, to label or drain them. Null only in a Client of another
  // implementation.
  virtual Registry* registry() { return nullptr; }
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_CLIENT_H_
