// Routers over actors on nodes that are lost and return.

#include "quern/runtime/router.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

struct PorterApi : Protocol<std::string(int)> {
  static constexpr std::string_view kKind = "porter";
};
struct Porter : Actor<PorterApi> {
  explicit Porter(std::string name_in) : name(std::move(name_in)) {}
  std::string On(const int&) const { return name; }
  std::string name;
};

struct StrangerApi : Protocol<std::string(std::string)> {
  static constexpr std::string_view kKind = "stranger";
};
struct Stranger : Actor<StrangerApi> {
  std::string On(const std::string& text) const { return text; }
};

class RouterOverNodesTest : public ::testing::Test {
 protected:
  RouterOverNodesTest() {
    std::vector<Ref<PorterApi>> porters;
    for (const int node : {1, 2}) {
      const std::string number = std::to_string(node);
      EXPECT_TRUE(cluster_.system(node).Spawn<Porter>("porter", number).ok());
      porters.push_back(cluster_.system(0).Find<PorterApi>("//node-" + number + "/porter").value());
    }
    RouterOptions options{.strategy = Routing::kConsistentHash};
    options.key = RouteBy<PorterApi>([](const int& key) { return std::to_string(key); });
    router_ = cluster_.system(0).RouteOver("router", options, porters).value();
  }

  // Returns who answers for each of 20 keys, after the router has had time for its lookups.
  std::string Answers() {
    std::string names;
    for (int round = 0; round < 2; ++round) {
      names.clear();
      for (int key = 0; key < 20; ++key) names += router_.Ask(key).value_or("-");
      cluster_.RunFor(6s);
    }
    return names;
  }

  void Evict(int node) {
    cluster_.Pause(node);
    cluster_.RunFor(40s);
    cluster_.Resume(node);
    EXPECT_EQ(cluster_.Settle(), absl::OkStatus());
  }

  void Restart(int node) {
    EXPECT_EQ(cluster_.Stop(node), absl::OkStatus());
    cluster_.Restart(node);
    EXPECT_EQ(cluster_.Settle(), absl::OkStatus());
  }

  TestCluster cluster_{
      {.configure = [](int, ClusterNodeOptions& node) { node.log = LogLevel::kOff; }}};
  RouterRef<PorterApi> router_;
};

TEST_F(RouterOverNodesTest, EachKeyReturnsToItsActorAfterEvictions) {
  const std::string before = Answers();
  ASSERT_THAT(before, ::testing::AllOf(::testing::Contains('1'), ::testing::Contains('2')));

  for (const std::vector<int>& nodes : {std::vector{1, 2}, {1}, {0, 2}}) {
    for (const int node : nodes) Evict(node);

    EXPECT_EQ(Answers(), before);
  }
}

TEST_F(RouterOverNodesTest, TheNamesakeOnARestartedNodeTakesThePlace) {
  const std::string before = Answers();

  Restart(1);
  EXPECT_EQ(Answers(), std::string(20, '2'));
  ASSERT_TRUE(cluster_.system(1).Spawn<Porter>("porter", "1").ok());

  EXPECT_EQ(Answers(), before);
}

TEST_F(RouterOverNodesTest, ANamesakeWithOtherMessagesDoesNot) {
  Restart(1);
  ASSERT_TRUE(cluster_.system(1).Spawn<Stranger>("porter").ok());

  EXPECT_EQ(Answers(), std::string(20, '2'));
}

}  // namespace
}  // namespace quern::testing
