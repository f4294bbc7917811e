// The examples in the headers of gossip's transport and discovery.

#include <gtest/gtest.h>

#include "quern/gossip/discovery.h"
#include "quern/gossip/nats_discovery.h"
#include "quern/gossip/transport_options.h"

namespace {

TEST(GossipTransportExamplesTest, TransportOptions) {
  quern::gossip::TransportOptions transport{.listen = "0.0.0.0:7946"};
  transport.security.key_file = "shop.keys";
  quern::Status valid = transport.Validate();

  EXPECT_EQ(valid, absl::OkStatus());
}

TEST(GossipTransportExamplesTest, DiscoveryOptions) {
  quern::gossip::DiscoveryOptions discovery{.seeds = {"10.0.0.7:7946", "srv+_gossip._tcp.shop"}};
  discovery.providers.push_back(quern::gossip::FileDiscovery("/etc/shop/seeds"));
  quern::Status valid = discovery.Validate();

  EXPECT_EQ(valid, absl::OkStatus());
}

TEST(GossipTransportExamplesTest, NatsDiscovery) {
  quern::gossip::DiscoveryOptions discovery;
  discovery.providers.push_back(quern::gossip::NatsDiscovery({.url = "nats://10.0.0.2:4222"}));

  EXPECT_EQ(discovery.providers[0]->name(), "NATS subject quern.gossip");
}

}  // namespace
