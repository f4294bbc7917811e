#include "quern/datacenters.h"

#include <chrono>
#include <future>
#include <latch>
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control_plane/control_plane_source.h"
#include "control_plane/embedded_cluster.h"
#include "operation/datacenter_map.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using datacenter::DatacenterInfo;
using datacenter::DatacenterState;
using internal::DatacenterMap;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr Duration kPatience = 60s;

class DatacenterMapTest : public ::testing::Test {
 protected:
  DatacenterMapTest() {
    for (const char* name : {"eu", "us"}) {
      DatacenterInfo& info = map_.datacenters.emplace_back();
      info.id = name;
      info.state = DatacenterState::kActive;
      info.claims_homes = true;
      map_.homes.push_back({.name = name, .holder = name, .generation = 1});
    }
  }
  DatacenterInfo& eu() { return map_.datacenters[0]; }
  DatacenterInfo& us() { return map_.datacenters[1]; }
  std::string Refusal(const DatacenterInfo* to) { return map_.CheckDrain(eu(), to).ToString(); }

  DatacenterMap map_;
};

TEST_F(DatacenterMapTest, ANameMayHaveAnyLetterCaseUnlessThatIsAmbiguous) {
  EXPECT_EQ(map_.Find(" EU ").value()->id, "eu");
  EXPECT_EQ(map_.Find("a\nb").status(),
            absl::NotFoundError("there is no datacenter \"a\\nb\"; choose from eu, us"));

  us().id = "Eu";

  EXPECT_EQ(map_.Find("Eu").value(), &us());
  EXPECT_FALSE(map_.Find("EU").ok());
}

TEST_F(DatacenterMapTest, ADrainNeedsAnotherDatacenterThatCanHoldHomes) {
  EXPECT_EQ(Refusal(nullptr), "OK");
  EXPECT_THAT(Refusal(&eu()), StartsWith("INVALID_ARGUMENT: it cannot be its own recipient"));

  eu().global_kinds = {"cart"};
  EXPECT_THAT(Refusal(&us()), HasSubstr("us does not host the kind cart"));
  EXPECT_THAT(Refusal(nullptr), HasSubstr("us does not host the kind cart"));
  eu().unreachable = true;
  EXPECT_EQ(Refusal(nullptr), "OK") << "this is the manual failover";
  us().kinds = {"cart"};
  EXPECT_EQ(Refusal(&us()), "OK");

  map_.homes.pop_back();
  EXPECT_EQ(Refusal(&us()), "FAILED_PRECONDITION: the recipient us is starting");
  us().claims_homes = false;
  EXPECT_THAT(Refusal(nullptr), HasSubstr("us runs a version without homes"));
  us().stale = true;
  EXPECT_THAT(Refusal(nullptr), HasSubstr("can hold its homes: us has not renewed its record"));
  map_.datacenters.pop_back();
  EXPECT_THAT(Refusal(nullptr), HasSubstr("there is no other datacenter"));
}

TEST_F(DatacenterMapTest, ADrainChecksTheKindsThatMoveByDefault) {
  eu().kinds = {"cache", "quern.schedules"};
  eu().automatic_kinds = {"quern.schedules", "cart"};
  EXPECT_EQ(Refusal(nullptr), "OK");

  eu().kinds.emplace_back("cart");
  EXPECT_THAT(Refusal(nullptr), HasSubstr("us does not host the kind cart"));
  EXPECT_THAT(Refusal(&us()), HasSubstr("us does not host the kind cart"));

  map_.datacenters.emplace_back(DatacenterInfo(eu())).id = "asia";
  map_.homes.push_back({.name = "asia", .holder = "asia", .generation = 1});
  EXPECT_THAT(Refusal(nullptr), HasSubstr("name a recipient, such as asia"));

  map_.rule = [](const GrainId&) { return "eu"; };
  EXPECT_EQ(Refusal(&us()), "OK");
}

TEST_F(DatacenterMapTest, ADrainRefusesAnUnreachableRecipient) {
  us().unreachable = true;

  EXPECT_THAT(Refusal(nullptr), HasSubstr("can hold its homes: us does not answer"));
  EXPECT_THAT(Refusal(&us()), HasSubstr("the recipient us does not answer"));
  EXPECT_EQ(map_.CheckDrain(us(), nullptr), absl::OkStatus()) << "this is the manual failover";
}

TEST_F(DatacenterMapTest, ADrainSaysWhatItWaitsFor) {
  eu().drained = true;
  EXPECT_THAT(map_.WhatDrainAwaits(eu()), HasSubstr("if its own stays away, stop its nodes"));
  EXPECT_THAT(map_.WhatDrainAwaits(eu()), HasSubstr(", or for an active successor"));
  map_.homes[0].moving = true;
  EXPECT_THAT(map_.WhatDrainAwaits(eu()), HasSubstr("until its nodes have ended the grains"));
  eu().unreachable = true;
  EXPECT_THAT(map_.WhatDrainAwaits(eu()), HasSubstr("the end of its lease"));
  us().state = DatacenterState::kInactive;
  EXPECT_EQ(map_.WhatDrainAwaits(eu()),
            "it holds the home eu, and waits for a recipient: us has no nodes");

  map_.homes[0].holder = "us";
  EXPECT_EQ(map_.WhatDrainAwaits(eu()), "");
  map_.homes.clear();
  EXPECT_THAT(map_.WhatDrainAwaits(eu()), HasSubstr("has not learnt yet"));
}

struct CounterApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Grain<CounterApi> {
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  State<int64_t> sum{this};
};

class DatacentersTest : public ::testing::Test {
 protected:
  static std::string Cluster() {
    return ::testing::UnitTest::GetInstance()->current_test_info()->name();
  }
  static ClusterNodeOptions Options(const std::string& datacenter, const std::string& node = "n1") {
    ClusterNodeOptions options{.cluster = Cluster(), .kinds = {KindOf<Counter>()}};
    options.node = datacenter + "-" + node;
    options.datacenter = datacenter;
    options.global_control_plane = "embedded";
    options.lease = 4s;
    options.log = LogLevel::kError;
    options.system.workers = 1;
    return options;
  }
  static std::unique_ptr<ClusterNode> Start(ClusterNodeOptions options) {
    return ClusterNode::Start(std::move(options)).value();
  }

  // Returns a text like "eu:us us:us".
  static std::string Holders(ClusterNode& node) {
    std::string text;
    for (const auto& home : node.datacenters().Homes()) {
      text += (text.empty() ? "" : " ") + home.name + ":" + home.holder;
    }
    return text;
  }

  // The nodes run on threads of their own, in real time.
  static bool Eventually(const std::function<bool()>& holds) {
    const Time deadline = TimeAfter(SystemClock().Now(), kPatience);
    while (!holds() && SystemClock().Now() < deadline) cluster::WakeEvent().Wait(5ms);
    return holds();
  }

  // Cuts a node off from the control plane of a datacenter, or with "" from the global one.
  static void CutOff(const std::string& node, const std::string& datacenter, bool cut) {
    internal::ControlPlaneSource::Options plane;
    plane.cluster = Cluster();
    plane.datacenter = datacenter;
    internal::EmbeddedCluster::Find(plane.Place()).value()->store().CutOff(node, cut);
  }
};

TEST_F(DatacentersTest, ADrainMovesAHomeWithItsStateUntilItIsEnded) {
  const auto node = Start(Options("us-east"));
  const auto eu = Start(Options("eu-west"));
  ASSERT_EQ(node->datacenters().WaitFor({"eu-west", "US-EAST"}, kPatience), absl::OkStatus());
  ASSERT_EQ(eu->Grain<CounterApi>("a").Ask(int64_t{5}, kPatience).value(), 5);

  EXPECT_EQ(node->datacenters().Drain("eu-west", {.to = "us-east"}), absl::OkStatus());

  EXPECT_EQ(Holders(*node), "eu-west:us-east us-east:us-east");
  EXPECT_EQ(node->Grain<CounterApi>("a").Ask(int64_t{1}, kPatience).value(), 6);
  EXPECT_EQ(node->datacenters().Undrain("eu-west"), absl::OkStatus());
  EXPECT_TRUE(Eventually([&] { return Holders(*node) == "eu-west:eu-west us-east:us-east"; }));
  EXPECT_EQ(eu->Grain<CounterApi>("a").Ask(int64_t{1}, kPatience).value(), 7);
}

TEST_F(DatacentersTest, WrongRequestsAreRefusedAndChangeNothing) {
  const auto us = Start(Options("us"));
  const auto eu = Start(Options("eu"));
  Datacenters& all = us->datacenters();
  ASSERT_EQ(all.WaitFor({"eu", "us"}, kPatience), absl::OkStatus());

  EXPECT_EQ(all.Drain("asia"),
            absl::NotFoundError("drain asia: there is no datacenter \"asia\"; choose from eu, us"));
  EXPECT_TRUE(absl::IsNotFound(all.Drain("eu", {.to = "asia"})));
  EXPECT_TRUE(absl::IsNotFound(all.Undrain("")));
  EXPECT_TRUE(absl::IsInvalidArgument(all.Drain("eu", {.to = "EU"})));
  EXPECT_TRUE(absl::IsInvalidArgument(all.SetLabels("eu", {"gpu"})));
  EXPECT_TRUE(absl::IsAborted(all.WaitUntilDrained("eu", kPatience)));
  EXPECT_TRUE(absl::IsDeadlineExceeded(all.WaitFor({"asia"}, 0s)));
  EXPECT_EQ(Holders(*us), "eu:eu us:us");

  ASSERT_EQ(all.Drain("eu", {.timeout = Duration::max()}), absl::OkStatus());
  EXPECT_EQ(all.Drain("eu"), absl::OkStatus());
  EXPECT_EQ(all.Drain("us"),
            absl::FailedPreconditionError(
                "drain us: no other datacenter can hold its homes: eu is drained"));
  EXPECT_EQ(all.WaitFor({"eu"}, 0s), absl::DeadlineExceededError("wait for eu: it is drained"));
}

TEST_F(DatacentersTest, AClientLeavesADatacenterThatHasLostTheGlobalControlPlane) {
  const auto eu = Start(Options("eu"));
  const auto us = Start(Options("us"));
  ASSERT_EQ(us->datacenters().WaitFor({"eu", "us"}, kPatience), absl::OkStatus());
  const auto client =
      ClusterClient::Connect(
          {.cluster = Cluster(), .nodes = {eu->Members()[0].address, us->Members()[0].address}})
          .value();
  const Ref<CounterApi> counter = client->Grain<CounterApi>("a");
  ASSERT_EQ(counter.Ask(int64_t{5}, kPatience).value(), 5);
  ASSERT_EQ(client->Members()[0].address, eu->Members()[0].address);

  CutOff("eu-n1", "", true);

  EXPECT_TRUE(Eventually([&] { return Holders(*us) == "eu:us us:us"; }));
  EXPECT_TRUE(Eventually([&] { return counter.Ask(int64_t{0}, 1s).value_or(0) == 5; }));
  CutOff("eu-n1", "", false);
}

struct KilnApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "kiln";
  using Arguments = int;
};
struct Kiln : Actor<KilnApi> {
  explicit Kiln(int /*size*/) {}
  int On(const int& heat) const { return heat; }
};

TEST_F(DatacentersTest, ARecipientMustHostTheGrainsButNotTheActors) {
  ClusterNodeOptions only_actors = Options("us");
  only_actors.kinds = {KindOf<Kiln>()};
  const auto us = Start(only_actors);
  const auto eu = Start(Options("eu"));
  ASSERT_EQ(us->datacenters().WaitFor({"eu", "us"}, kPatience), absl::OkStatus());

  EXPECT_THAT(us->datacenters().Drain("eu").ToString(),
              HasSubstr("us does not host the kind counter"));
  EXPECT_EQ(us->datacenters().Drain("us"), absl::OkStatus());
}

TEST_F(DatacentersTest, TwoSimultaneousDrainsLeaveADatacenterActive) {
  const auto eu = Start(Options("eu"));
  const auto us = Start(Options("us"));
  for (int round = 0; round < 10; ++round) {
    std::latch ready(2);
    const auto is_refused = [&](ClusterNode* node, const char* name) {
      EXPECT_EQ(node->datacenters().WaitFor({"eu", "us"}, kPatience), absl::OkStatus());
      ready.arrive_and_wait();
      return absl::IsFailedPrecondition(node->datacenters().Drain(name, {.timeout = 0s}));
    };

    auto other = std::async(std::launch::async, is_refused, eu.get(), "eu");
    const bool us_stays = is_refused(us.get(), "us");
    const bool eu_stays = other.get();

    ASSERT_TRUE(eu_stays || us_stays);
    if (eu_stays && us_stays) continue;
    ASSERT_EQ(us->datacenters().Undrain(eu_stays ? "us" : "eu"), absl::OkStatus());
  }
}

TEST_F(DatacentersTest, AClusterThatIsNoDatacenterSaysSo) {
  const auto node = Start({.log = LogLevel::kError});
  Datacenters& all = node->datacenters();

  EXPECT_TRUE(all.List().empty());
  EXPECT_TRUE(all.Homes().empty());
  for (const Status& refused : {all.Drain("eu"), all.Undrain("eu"), all.SetLabels("eu", {}),
                                all.WaitFor({"eu"}, kPatience)}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
    EXPECT_THAT(refused.ToString(), HasSubstr("QUERN_DATACENTER"));
  }
}

TEST_F(DatacentersTest, LabelsReplaceThoseOfTheOptionsUntilTheyAreCleared) {
  ClusterNodeOptions options = Options("eu");
  options.datacenter_labels = {"shift=night"};
  const auto eu = Start(options);
  const auto us = Start(Options("us"));
  ASSERT_EQ(us->datacenters().WaitFor({"eu"}, kPatience), absl::OkStatus());

  EXPECT_EQ(us->datacenters().SetLabels("eu", {"shift=day"}), absl::OkStatus());
  EXPECT_THAT(us->datacenters().List()[0].labels, ElementsAre("shift=day"));
  EXPECT_EQ(us->datacenters().SetLabels("eu", {}), absl::OkStatus());
  EXPECT_THAT(us->datacenters().List()[0].labels, ElementsAre("shift=night"));
}

TEST_F(DatacentersTest, DrainingALostDatacenterIsTheManualFailover) {
  ClusterNodeOptions options = Options("eu");
  options.failover_after = Duration::max();
  const auto eu = Start(options);
  const auto us = Start(Options("us"));
  ASSERT_EQ(us->datacenters().WaitFor({"eu", "us"}, kPatience), absl::OkStatus());
  CutOff("eu-n1", "", true);
  ASSERT_TRUE(Eventually([&] { return us->datacenters().List()[0].stale; }));
  ASSERT_EQ(Holders(*us), "eu:eu us:us");

  EXPECT_EQ(us->datacenters().Drain("eu"), absl::OkStatus());

  EXPECT_EQ(Holders(*us), "eu:us us:us");
  CutOff("eu-n1", "", false);
}

TEST_F(DatacentersTest, AWaitOutlastsAnEvictionAndEndsWithTheNode) {
  const auto first = Start(Options("us"));
  const auto node = Start(Options("us", "n2"));
  Datacenters& all = node->datacenters();
  ASSERT_EQ(first->WaitForMembers(2, kPatience), absl::OkStatus());
  auto for_eu = std::async([&] { return all.WaitFor({"eu", "us"}, 2 * kPatience); });
  auto for_ever = std::async([&] { return all.WaitFor({"asia"}, Duration::max()); });

  CutOff("us-n2", "us", true);
  EXPECT_TRUE(Eventually([&] { return first->Members().size() == 1; }));
  CutOff("us-n2", "us", false);
  EXPECT_EQ(first->WaitForMembers(2, kPatience), absl::OkStatus());
  const auto eu = Start(Options("eu"));

  EXPECT_EQ(for_eu.get(), absl::OkStatus());
  EXPECT_EQ(all.Drain("eu"), absl::OkStatus());
  EXPECT_EQ(node->Stop(), absl::OkStatus());
  EXPECT_EQ(for_ever.get(), absl::FailedPreconditionError("wait for asia: this node is stopping"));
}

}  // namespace
}  // namespace quern
