// How a member finds the first members of its cluster. It learns all others from them
// (docs/use/gossip/discovery.md).
//
//   quern::gossip::DiscoveryOptions discovery{.seeds = {"10.0.0.7:7946", "srv+_gossip._tcp.shop"}};
//   discovery.providers.push_back(quern::gossip::FileDiscovery("/etc/shop/seeds"));
//   quern::Status valid = discovery.Validate();
//
// The options are plain values. A Discovery serves one member, on that member's I/O thread.

#ifndef QUERN_GOSSIP_DISCOVERY_H_
#define QUERN_GOSSIP_DISCOVERY_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/gossip/name_resolver.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::remoting {
class DatagramTransport;
}

namespace quern::gossip {

// A source of seeds. Its methods must not block.
class Discovery {
 public:
  // The member that a Discovery serves. The references are valid until Stop() returns.
  struct Context {
    std::string cluster;
    std::string address;  // that the member advertises
    Executor& executor;
    Logger& logger;
    remoting::DatagramTransport* datagrams = nullptr;  // null if the member has no UDP sockets
  };
  // Takes seeds in any form of DiscoveryOptions::seeds. Executor only.
  using Found = std::function<void(StatusOr<std::vector<std::string>>)>;

  virtual ~Discovery() = default;

  // Returns a name for logs, such as "file /etc/shop/seeds".
  virtual std::string name() const = 0;

  // Makes the member known to others. An error is one of configuration, and fails its start.
  virtual Status Start(const Context& /*context*/) { return absl::OkStatus(); }

  // Looks for seeds, and calls `found` once: inside this call or later, but not after Stop(). It is
  // not called again before that.
  virtual void Find(Found found) = 0;

  virtual void Stop() {}
};

// Returns a Discovery that reads a file of seeds in every round. Line ends, blanks and commas
// separate them, and comments (#) are ignored.
std::shared_ptr<Discovery> FileDiscovery(std::string path);

struct LanDiscoveryOptions {
  uint16_t port = 7947;  // UDP; several members and clusters on one machine can share it
  std::string broadcast_address = "255.255.255.255";  // that of a subnet selects its interface
};

// Returns a Discovery that asks the local IPv4 network by broadcast, and answers such questions.
std::shared_ptr<Discovery> LanDiscovery(LanDiscoveryOptions options = {});

struct DiscoveryOptions {
  // Addresses of members. The member's own may be among them, so all members can have one list.
  //   10.0.0.7:7946, [fd00::7]:7946, 10.0.0.7
  //   shop.internal:7946, shop.internal   all A and AAAA records of the name
  //   7946, :7946                         on 127.0.0.1
  //   srv+_gossip._tcp.shop.internal      all SRV records of the name
  //   ws://, wss://, http://, https://    a WebSocket; srv+wss://NAME/PATH takes the port from SRV
  std::vector<std::string> seeds{};
  std::vector<std::shared_ptr<Discovery>> providers{};
  uint16_t default_port = 0;  // of seeds without one; 0: the port that this member advertises

  // While the member lacks peers, the pause between rounds grows from retry_min to retry_max.
  Duration retry_min = std::chrono::milliseconds(100);
  Duration retry_max = std::chrono::seconds(30);
  // Otherwise it looks for seeds that are no members this often, which joins separate clusters.
  // Duration::max() switches that off.
  Duration refresh = std::chrono::seconds(30);

  // Looks up the names of seeds, and those that members advertise. Null: DNS.
  std::shared_ptr<NameResolver> resolver{};

  // INVALID_ARGUMENT names a seed or an option, and what to write instead.
  Status Validate() const;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_DISCOVERY_H_
