// Nodes of one process on the embedded control plane: grains, clients, streams, locks and settings.

#include <gtest/gtest.h>
#include <quern/ask_many.h>
#include <quern/cluster_client.h>
#include <quern/config.h>
#include <quern/election.h>
#include <quern/locks.h>
#include <quern/quorum.h>

#include "../shop/kinds.h"

namespace compat_node {
namespace {

using namespace std::chrono_literals;
using shop::Add, shop::CartApi, shop::Look, shop::OfferApi;

class CompatClusterNodeTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(web_->WaitForMembers(2, 60s).ok() && cron_->WaitForMembers(2, 60s).ok());
  }

  std::unique_ptr<quern::ClusterNode> Start(const std::string& role) {
    return quern::ClusterNode::Start({.cluster = "compat",
                                      .control_plane = "embedded",
                                      .kinds = {quern::KindOf<shop::Cart>({}, events_.sender()),
                                                quern::KindOf<shop::Offer>()},
                                      .node = role + "-1",
                                      .roles = {role},
                                      .log = quern::LogLevel::kError,
                                      .system = {.workers = 1, .default_ask_timeout = 60s},
                                      .read_environment = false,
                                      .expected_members = 3,
                                      .admin = {.local_socket = false}})
        .value();
  }

  quern::Channel<std::string> events_{100};
  std::unique_ptr<quern::ClusterNode> web_ = Start("web");
  std::unique_ptr<quern::ClusterNode> cron_ = Start("cron");
};

TEST_F(CompatClusterNodeTest, GrainsKeepTheirStateInADrain) {
  const std::vector carts = {web_->Grain<CartApi>("alice"), web_->Grain<CartApi>("bob")};
  EXPECT_EQ(quern::AskMany(carts, Add{"tea", 3}, 60s).at(1).value(), 3);
  quern::ClusterNode& host =
      web_->system().Explain(carts[0]).value().node == "web-1" ? *web_ : *cron_;

  ASSERT_TRUE(host.Drain().ok());

  EXPECT_EQ(carts[0].Ask(Add{"jam", 4}).value(), 7);
  EXPECT_NE(web_->system().Explain(carts[0]).value().node, host.name());
  EXPECT_TRUE(host.Undrain().ok());
  host.system().RequestStop();
  EXPECT_TRUE(host.RunUntilSignal().ok());
}

TEST_F(CompatClusterNodeTest, AClientCallsGrainsAndANodeSpawnsByRole) {
  const auto client = quern::ClusterClient::Connect({.cluster = "compat",
                                                     .nodes = {web_->Members().at(0).address},
                                                     .balance = quern::ClientBalance::kByLoad,
                                                     .system = {.workers = 1}})
                          .value();
  const auto offer = web_->OnRole("cron").Spawn<OfferApi>("today", {"tea", 2}).value();

  EXPECT_EQ(client->Grain<CartApi>("alice").Ask(Add{"tea", 3}, 60s).value(), 3);
  EXPECT_EQ(offer.Ask(Look{}).value(), "tea=2");
}

TEST_F(CompatClusterNodeTest, AStreamCarriesMessages) {
  auto listener = cron_->ListenForStreams("files").value();
  auto out = web_->OpenStream("cron-1", "files").value();
  ASSERT_TRUE(out.Send(Add{"tea", 3}).ok());
  out.CloseWrite();

  auto in = listener.Accept(60s).value();
  EXPECT_EQ(in.Receive<Add>().value().value().item, "tea");
  EXPECT_FALSE(in.Receive<Add>().value().has_value());
}

TEST_F(CompatClusterNodeTest, ALockExcludesAndFences) {
  const quern::ClusterLock there(cron_->system(), "till");
  auto first = quern::ClusterLock(web_->system(), "till")
                   .Acquire({.value = "audit", .require_quorum = true})
                   .value();
  EXPECT_FALSE(there.TryAcquireShared().ok());
  EXPECT_EQ(there.Query().value().holders.at(0).value, "audit");

  ASSERT_TRUE(first.Release().ok());
  const auto second = there.Acquire().value();

  quern::FenceGate gate;
  EXPECT_TRUE(gate.Admit(second.token()).ok());
  EXPECT_TRUE(absl::IsAborted(gate.Admit(first.token())));
  EXPECT_EQ(quern::FencingToken::Parse(second.token().ToString()).value(), second.token());
}

TEST_F(CompatClusterNodeTest, ASemaphoreCountsAndAnElectionIsObserved) {
  const quern::ClusterSemaphore vans(web_->system(), "vans", 3);
  const auto two = vans.Acquire(2).value();
  const auto term = quern::Election(web_->system(), "boss").Campaign({.value = "desk 1"}).value();

  EXPECT_FALSE(vans.TryAcquire(2).ok());
  EXPECT_TRUE(vans.Acquire(1).ok());
  const auto event = quern::Election(cron_->system(), "boss").Observe().Next(60s).value();
  EXPECT_EQ(event.leader.node + " " + event.leader.value, "web-1 desk 1");
  EXPECT_TRUE(quern::HasQuorum(web_->system()));
}

TEST(CompatConfigTest, FlagsReachTheOptionsAndTheProgram) {
  const char* const argv[] = {"shop",
                              "--port=81",
                              "--lease",
                              "1m30s",
                              "--roles=a",
                              "--roles=b",
                              "--no-proof-of-exit",
                              "--message-bytes-max=2 MB",
                              "--trace_sample=50%",
                              "--other"};
  int port = 80;
  std::vector<std::string> rest;

  const auto options =
      quern::TryConfigure(
          std::size(argv), argv, {.cluster = "shop"},
          {.flags = {{"port", &port}}, .arguments = &rest, .keep_unknown_flags = true})
          .value()
          .options;

  EXPECT_EQ(port, 81);
  EXPECT_EQ(rest, std::vector<std::string>{"--other"});
  EXPECT_EQ(options.lease / 1s, 90);
  EXPECT_EQ(options.roles, (std::vector<std::string>{"a", "b"}));
  EXPECT_FALSE(options.proof_of_exit);
  EXPECT_EQ(options.wire.message_bytes_max, 2u << 20);
  EXPECT_EQ(options.trace_sample, 0.5);
}

}  // namespace
}  // namespace compat_node
