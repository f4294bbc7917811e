// The tells of a grain that ends arrive before those of its next activation.

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <tuple>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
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

// The parameters are the node of the receiver, and the node that calls the sender again. The first activation of the
// sender is on node 0.
class LateTellTest : public ::testing::TestWithParam<std::tuple<int, int>> {
 protected:
  LateTellTest() {
    cluster_.system(0).Grain<RelayApi>("a").Tell(Number{"a", 1});
    cluster_.RunFor(5s);
  }

  void Configure(int node, ClusterNodeOptions& options) {
    options.kinds = {KindOf<Relay>({.placement = {.strategy = PlacementStrategy::kLocal}}, &seen_)};
    if (node == std::get<0>(GetParam()))
      options.kinds.push_back(KindOf<LateSink>({}, &seen_, &may_activate_));
  }
  Ref<RelayApi> Sender() { return cluster_.system(std::get<1>(GetParam())).Grain<RelayApi>("a"); }

  std::map<std::string, std::string> seen_;
  bool may_activate_ = false;
  TestCluster cluster_{{.configure = std::bind_front(&LateTellTest::Configure, this)}};
};
INSTANTIATE_TEST_SUITE_P(Nodes, LateTellTest,
                         ::testing::Combine(::testing::Values(0, 2), ::testing::Range(0, 3)));

TEST_P(LateTellTest, AReceiverThatCannotStartLosesNoTellAndDoesNotStopItsSender) {
  for (const int number : {2, 3}) {
    EXPECT_THAT(Sender().Ask(Number{"a", number}, {.timeout = 200ms}), IsOk());
    cluster_.RunFor(5s);
  }

  may_activate_ = true;
  Sender().Tell(Number{"a", 4});
  cluster_.RunFor(10s);

  EXPECT_THAT(seen_["a"], ::testing::ContainsRegex("got 1.* got 2.* got 3.* got 4"));
}

TEST_P(LateTellTest, ASenderOnADrainedNodeWaitsForItsTells) {
  cluster_.Drain(0, 1s).IgnoreError();  // the sender holds it up
  Sender().Tell(Number{"a", 2});
  cluster_.RunFor(5s);

  may_activate_ = true;
  if (std::get<0>(GetParam()) == 0)
    cluster_.Undrain(0).IgnoreError();  // it alone hosts the receiver
  cluster_.RunFor(10s);

  EXPECT_THAT(seen_["a"], ::testing::ContainsRegex("got 1.* got 2"));
}

TEST_P(LateTellTest, ASenderContinuesIfItsReceiverNeverStarts) {
  cluster_.RunFor(1min);

  EXPECT_THAT(Sender().Ask(Number{"a", 2}, {.timeout = 200ms}), IsOk());
}

}  // namespace quern::sender_flush
