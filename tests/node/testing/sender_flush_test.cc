// The tells of a grain that ends arrive before those of its next activation.

#include <chrono>
#include <map>
#include <string>
#include <tuple>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::sender_flush {

using namespace std::chrono_literals;
using testing::IsOk, testing::TestCluster;

struct Number {
  std::string sender;
  int64_t value = 0;
};
struct RelayApi : Protocol<void(Number)> {
  static constexpr std::string_view kKind = "relay";
};

struct SinkApi : Protocol<void(Number)> {
  static constexpr std::string_view kKind = "sink";
};
struct Sink : Grain<SinkApi> {
  explicit Sink(std::map<std::string, std::string>* all) : seen(all) {}

  void On(const Number& number) const {
    (*seen)[number.sender] += " got " + std::to_string(number.value);
  }

  std::map<std::string, std::string>* seen;
};

// Passes one number per activation to the grain "sink".
struct Relay : Grain<RelayApi> {
  explicit Relay(std::map<std::string, std::string>* all) : seen(all) {}

  void On(const Number& number, Context& context) {
    (*seen)[number.sender] += " sent " + std::to_string(number.value);
    context.Grain<SinkApi>("sink").Tell(number);
    DeactivateSoon();
  }

  std::map<std::string, std::string>* seen;
};

// The parameter is true if the sender's node has located the receiver before.
class SenderFlushTest : public ::testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(Located, SenderFlushTest, ::testing::Bool());

TEST_P(SenderFlushTest, TheNextActivationWaitsForTellsThatTakeFiveSeconds) {
  std::map<std::string, std::string> seen;
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds = {KindOf<Relay>({.placement = {.strategy = PlacementStrategy::kLocal}}, &seen)};
    if (node == 2) options.kinds.push_back(KindOf<Sink>({}, &seen));
  };
  TestCluster cluster({.configure = configure});
  for (int node = 0; GetParam() && node < 3; ++node)
    ASSERT_THAT(cluster.system(node).Grain<SinkApi>("sink").Ask(Number{}), IsOk());
  cluster.Pause(2);
  for (const std::string key : {"a", "b", "c", "d", "e", "f"})
    cluster.system(0).Grain<RelayApi>(key).Tell(Number{key, 1});
  cluster.RunFor(100ms);
  seen.erase("");
  const auto senders = seen;  // the paused node owns the entries of the others in the directory
  ASSERT_FALSE(senders.empty());

  for (const auto& [key, text] : senders)
    cluster.system(1).Grain<RelayApi>(key).Tell(Number{key, 2});
  cluster.RunFor(5s);
  EXPECT_EQ(seen, senders);
  cluster.Resume(2);
  cluster.RunFor(2s);

  for (const auto& [key, text] : senders)
    EXPECT_THAT(seen[key], ::testing::ContainsRegex("got 1.* got 2"));
}

struct AskingSink : Sink {
  AskingSink(std::map<std::string, std::string>* all, Ref<RelayApi>* to) : Sink(all), sender(to) {}

  Status OnActivate() override {
    SleepFor(100ms).IgnoreError();  // the sender ends
    return sender->Ask(Number{"a", 2});
  }

  Ref<RelayApi>* sender;
};

TEST(SenderFlushCycleTest, TheActivationOfAReceiverCanAskItsSender) {
  std::map<std::string, std::string> seen;
  Ref<RelayApi> sender;
  TestCluster cluster(
      {.nodes = 1, .kinds = {KindOf<Relay>({}, &seen), KindOf<AskingSink>({}, &seen, &sender)}});
  sender = cluster.system(0).Grain<RelayApi>("a");

  sender.Tell(Number{"a", 1});
  cluster.RunFor(4s);

  EXPECT_EQ(seen["a"], " sent 1 sent 2 got 1 got 2");
}

// Takes six seconds to activate, and fails the first `failures` times.
struct SlowSink : Sink {
  SlowSink(std::map<std::string, std::string>* all, int* left) : Sink(all), failures(left) {}

  Status OnActivate() override {
    SleepFor(6s).IgnoreError();
    return (*failures)-- > 0 ? absl::UnavailableError("the provider is down") : Status();
  }

  int* failures;
};

// The parameters are the node of the receiver and its failures. The sender moves from node 0 to node 1.
class SlowReceiverTest : public ::testing::TestWithParam<std::tuple<int, int>> {};
INSTANTIATE_TEST_SUITE_P(All, SlowReceiverTest,
                         ::testing::Combine(::testing::Range(0, 3), ::testing::Range(0, 2)));

TEST_P(SlowReceiverTest, TheTellsOfASenderThatMovesArriveInOrder) {
  std::map<std::string, std::string> seen;
  auto [host, failures] = GetParam();
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds = {KindOf<Relay>({.placement = {.strategy = PlacementStrategy::kLocal}}, &seen)};
    if (node == host) options.kinds.push_back(KindOf<SlowSink>({}, &seen, &failures));
  };
  TestCluster cluster({.configure = configure});
  cluster.system(0).Grain<RelayApi>("a").Tell(Number{"a", 1});
  cluster.RunFor(3s);

  cluster.system(1).Grain<RelayApi>("a").Tell(Number{"a", 2});
  cluster.RunFor(1s);
  EXPECT_EQ(seen["a"], " sent 1 sent 2");
  cluster.RunFor(15s);

  EXPECT_EQ(seen["a"], " sent 1 sent 2 got 1 got 2");
}

// Fails to activate for lack of its store, until the test lets it.
struct LateSink : Sink {
  LateSink(std::map<std::string, std::string>* all, const bool* may)
      : Sink(all), may_activate(may) {}

  Status OnActivate() override {
    return *may_activate
               ? Status()
               : WithReason(absl::UnavailableError("no store"), Reason::kStorageUnavailable);
  }

  const bool* may_activate;
};

// The parameter is the node of the receiver. The first activation of the sender is on node 0.
class LateTellTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Receiver, LateTellTest, ::testing::Values(0, 2));

TEST_P(LateTellTest, ATellThatWasGivenUpNeverFollowsOneOfTheNextActivation) {
  std::map<std::string, std::string> seen;
  bool may_activate = false;
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds = {KindOf<Relay>({.placement = {.strategy = PlacementStrategy::kLocal}}, &seen)};
    if (node == GetParam()) options.kinds.push_back(KindOf<LateSink>({}, &seen, &may_activate));
  };
  TestCluster cluster({.configure = configure});
  cluster.system(0).Grain<RelayApi>("a").Tell(Number{"a", 1});
  cluster.system(0).Grain<RelayApi>("alone").Tell(Number{"alone", 1});
  cluster.RunFor(15s);

  may_activate = true;
  cluster.system(1).Grain<RelayApi>("a").Tell(Number{"a", 2});
  cluster.RunFor(10s);

  EXPECT_THAT(seen["a"], ::testing::EndsWith("got 2"));
  EXPECT_EQ(seen["alone"], " sent 1 got 1");
}

}  // namespace quern::sender_flush
