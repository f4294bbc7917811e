// The test kits, and with them schedules, the outbox, named actors and datacenters in virtual time.

#include <gtest/gtest.h>
#include <quern/testing/probe.h>
#include <quern/testing/status_matchers.h>
#include <quern/testing/step_system.h>
#include <quern/testing/test_cluster.h>
#include <quern/topics.h>

#include "../shop/kinds.h"

namespace compat_kits {
namespace {

using namespace std::chrono_literals;
using quern::testing::IsOk, quern::testing::IsOkAndHolds, quern::testing::TestCluster;
using shop::Add, shop::CartApi, shop::Look, shop::OfferApi;

class CompatTestKitTest : public ::testing::Test {
 protected:
  quern::Channel<std::string> events_{100};
  std::vector<quern::HostedKind> kinds_ = shop::Kinds(events_.sender());
};

TEST_F(CompatTestKitTest, AScheduleAndAnOutboxDeliver) {
  quern::testing::StepSystem system({.seed = 7});
  ASSERT_THAT(system.Host<shop::Ledger>({}, events_.sender(), false), IsOk());
  ASSERT_THAT(system.Host<shop::Order>(), IsOk());
  ASSERT_THAT(quern::HostSchedules(system), IsOk());
  const auto ledger = system.Grain<shop::LedgerApi>("main");

  ASSERT_THAT(quern::SetSchedule(ledger, "rent", quern::When::Every(2s), {.data = "9"}), IsOk());
  EXPECT_THAT(system.Grain<shop::OrderApi>("first").Ask(Add{"tea", 3}), IsOkAndHolds(3));
  system.RunFor(3s);
  ASSERT_THAT(quern::CancelSchedule(ledger, "rent"), IsOk());
  system.RunFor(3s);

  EXPECT_EQ(events_.TryReceive().value(), "ledger/outbox: tea=3");
  EXPECT_EQ(events_.TryReceive().value(), "ledger/main: rent=9");
  EXPECT_EQ(events_.size(), 0u);
}

TEST_F(CompatTestKitTest, ChannelsTopicsAndPoolsFeedAnActor) {
  quern::testing::StepSystem system;
  quern::testing::Probe<quern::Protocol<void(Add)>> probe(system);
  const quern::Feed feed = system.Receive<Add>("orders").value().ReceiveInto(probe.ref()).value();
  ASSERT_THAT(system.topics().Subscribe<Add>("prices.>", probe.ref()), IsOk());
  const auto pool = quern::WorkPool<Add>::Open(system, {.name = "jobs"}).value();
  ASSERT_THAT(pool.AddWorker(probe.ref()), IsOk());

  system.Send<Add>("orders").value().Send({"tea", 1});
  probe.Expect<Add>(::testing::Field(&Add::cents, 1));
  ASSERT_TRUE(system.topics().Publish("prices.tea", Add{"tea", 2}).ok());
  probe.Expect<Add>(::testing::Field(&Add::cents, 2));
  ASSERT_THAT(pool.Submit({"tea", 3}), IsOk());
  probe.Expect<Add>(::testing::Field(&Add::cents, 3));
  EXPECT_THAT(pool.Flush(60s), IsOk());
}

TEST_F(CompatTestKitTest, AGrainAndASingletonOutliveTheirNode) {
  TestCluster cluster({.seed = 7, .nodes = 1, .kinds = kinds_});
  EXPECT_THAT(cluster.system(0).Grain<CartApi>("alice").Ask(Add{"tea", 3}), IsOkAndHolds(3));
  ASSERT_TRUE(quern::SpawnSingleton<OfferApi>(cluster.system(0), "today", {"jam", 2}).ok());
  const int heir = cluster.Add();
  ASSERT_THAT(cluster.Settle(), IsOk());

  cluster.Crash(0);
  ASSERT_THAT(cluster.Settle(), IsOk());

  EXPECT_THAT(cluster.system(heir).Grain<CartApi>("alice").Ask(Add{"tea", 3}), IsOkAndHolds(6));
  EXPECT_EQ(cluster.NodeOf({"cart", "alice"}).value(), heir);
  EXPECT_EQ(quern::FindNamed<OfferApi>(cluster.system(heir), "today").value().Ask(Look{}).value(),
            "jam=2");
}

TEST_F(CompatTestKitTest, AGlobalGrainOutlivesItsDatacenter) {
  TestCluster cluster({.nodes = 1,
                       .kinds = kinds_,
                       .configure =
                           [](int, quern::ClusterNodeOptions& options) {
                             options.home = [](const quern::GrainId&) { return "east"; };
                           },
                       .datacenters = {"west", "east"}});
  const auto cart = cluster.system(cluster.NodesIn("west").at(0)).Grain<CartApi>("alice", "global");
  EXPECT_THAT(cart.Ask(Add{"tea", 3}, 60s), IsOkAndHolds(3));

  cluster.CrashDatacenter("east");
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.FindHome("east").value().holder == "west"; }));

  EXPECT_THAT(cart.Ask(Add{"tea", 3}, 60s), IsOkAndHolds(6));
}

}  // namespace
}  // namespace compat_kits
