// The examples in the banners of quern/gossip: gossip.h and the headers that it builds on.

#include <iostream>

#include <gtest/gtest.h>

#include "quern/gossip/gossip.h"
#include "quern/gossip/json.h"

struct Price {
  std::string symbol;
  double amount = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Price, symbol, amount)
template <>
struct quern::Codec<Price> : quern::gossip::JsonCodec<Price> {};

namespace gossip_examples {

struct Ping {
  int number = 0;
};

quern::Status PingAll(const std::string& seed) {
  auto gossip = quern::gossip::Gossip::Start({.name = "web-1"}).value();
  gossip->On<Ping>([](const Ping& ping) { return ping.number + 1; });
  if (auto joined = gossip->Join({seed}); !joined.ok()) return joined.status();
  auto replies = gossip->RequestMany<int>(quern::gossip::kAllPeers, Ping{41}).value();
  for (const auto& [peer, reply] : replies) {
    std::cout << peer.name << " says " << reply.value_or(0) << "\n";
  }
  return absl::OkStatus();
}

TEST(GossipExampleTest, Gossip) {
  auto seed = quern::gossip::Gossip::Start({.name = "seed"}).value();
  seed->On<Ping>([](const Ping& ping) { return ping.number + 1; });
  testing::internal::CaptureStdout();
  EXPECT_TRUE(PingAll(seed->address()).ok());
  EXPECT_EQ(testing::internal::GetCapturedStdout(), "seed says 42\n");
}

TEST(GossipExampleTest, Options) {
  quern::gossip::GossipOptions options{
      .cluster = "shop",
      .name = "web-1",
      .transport = {.listen = "10.0.0.5:7946", .security = {.key_file = "shop.keys"}},
      .discovery = {.seeds = {"shop.internal"}},
      .expected_members = 3};
  EXPECT_TRUE(options.discovery.Validate().ok());
}

TEST(GossipExampleTest, Events) {
  auto gossip = quern::gossip::Gossip::Start({.name = "web-1"}).value();
  EXPECT_TRUE(gossip->Leave().ok());
  testing::internal::CaptureStdout();
  quern::gossip::Subscription events = gossip->Subscribe();
  for (auto event = events.Next(); event.ok(); event = events.Next()) {
    std::cout << event->kind << " " << event->member.name << "\n";
  }
  EXPECT_EQ(testing::internal::GetCapturedStdout(), "snapshot web-1\n");
}

TEST(GossipExampleTest, FilterAndGroup) {
  auto gossip = quern::gossip::Gossip::Start({.tags = {"worker"}}).value();
  EXPECT_TRUE(gossip->SetMetadata("zone", "a").ok() && gossip->SetMetadata("load", 0.1).ok());

  using quern::gossip::Tagged, quern::gossip::Where;
  auto idle = Tagged("worker") && Where("zone").OneOf({"a", "b"}) && Where("load").Below(0.5);
  std::vector<quern::gossip::Member> candidates = gossip->Members(idle);
  EXPECT_EQ(candidates.size(), 1);

  auto workers = gossip->MakeGroup<int>(quern::gossip::Tagged("worker"));
  for (const quern::gossip::Member& worker : workers.Members()) {
    workers.Update(worker.id, [](int& jobs) { ++jobs; });
  }
  auto sent = gossip->SendToMany(workers, "wake up");
  EXPECT_TRUE(sent.value().empty());
  EXPECT_EQ(workers.Get(gossip->self().id), 1);
}

TEST(GossipExampleTest, ReplicatedMapAndJson) {
  auto gossip = quern::gossip::Gossip::Start().value();
  auto flags = gossip->OpenMap<bool>("flags").value();
  quern::Status set = flags.Set("dark-mode", true);
  bool dark = flags.Get("dark-mode").value_or(false);
  EXPECT_TRUE(set.ok() && dark);

  EXPECT_EQ(quern::gossip::Payload(Price{"Q", 2}).bytes(), R"({"amount":2.0,"symbol":"Q"})");
}

}  // namespace gossip_examples
