#include "flights/link.h"

#include <utility>

#include "flights/interrupt.h"
#include "flights/limits.h"
#include "flights/node_main.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/datacenter/client.h"

namespace flights {
namespace {

// Returns the proportions that a node uses.
quern::cluster::LeaseTimes LeaseTimesOf(quern::Duration lease) {
  return {.length = lease,
          .renew_every = lease / 10,
          .renew_timeout = lease / 20,
          .fence_at = lease / 5 * 4};
}

class ClientLink : public Link {
 public:
  quern::Status Connect(const LinkOptions& options, const Airports& airports) {
    const InterruptDelay delay;
    auto global = quern::cluster::NatsControlPlane::Connect(
        {.url = options.global_url,
         .cluster = options.cluster,
         .security = {.credentials_file = options.token_file}});
    if (!global.ok()) return global.status();
    global_ = *std::move(global);
    system_ = std::make_unique<quern::System>("launcher");
    auto client = quern::datacenter::Client::Connect(
        *system_, {.cluster_id = options.cluster,
                   .client_id = "launcher",
                   .global = global_.get(),
                   .home = HomeRuleOf(airports),
                   .lease = LeaseTimesOf(options.lease),
                   .wait_for = {std::string(kWest), std::string(kEast)},
                   .connect_timeout = kConnectTimeout,
                   .security = {.key_file = options.key_file},
                   .wire = {.compression = options.compression}});
    if (!client.ok()) return client.status();
    client_ = *std::move(client);
    return absl::OkStatus();
  }

  quern::System& system() override { return *system_; }

 private:
  std::unique_ptr<quern::cluster::NatsControlPlane> global_;
  std::unique_ptr<quern::System> system_;
  std::unique_ptr<quern::datacenter::Client> client_;
};

}  // namespace

quern::StatusOr<std::unique_ptr<Link>> Link::Open(const LinkOptions& options,
                                                  const Airports& airports) {
  auto link = std::make_unique<ClientLink>();
  quern::Status connected = link->Connect(options, airports);
  if (!connected.ok()) return connected;
  return link;
}

}  // namespace flights
