// Messages that took the direct route into a grain's mailbox, and follow the grain to another node.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::handed_over_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct Nap {};
// int and bool have the same name on the wire.
struct SumApi : Protocol<int(int), int(bool), void(Nap)> {
  static constexpr std::string_view kKind = "sum";
};
struct Sum : Grain<SumApi> {
  StatusOr<int> On(const int& number) {
    return sum.Update([&](int& value) { return value += number; });
  }
  int On(const bool&) { return -1; }
  void On(const Nap&) const { SleepFor(1s).IgnoreError(); }
  State<int> sum{this};
};

// Asks twice while the grain naps. The first ask has opened the direct route.
struct Neighbor : Actor<Protocol<void(Nap)>> {
  struct Answers {
    StatusOr<int> to_int;
    StatusOr<int> to_bool;
  };
  Neighbor(Ref<SumApi> grain, Answers* results) : sum(std::move(grain)), answers(results) {}

  void On(const Nap&) const {
    ASSERT_EQ(sum.Ask(1).value(), 2);
    sum.Tell(Nap{});
    sum.Tell(10);
    auto to_int = sum.AskAsync(100);
    auto to_bool = sum.AskAsync(true);
    *answers = {to_int.Await(), to_bool.Await()};
  }

  const Ref<SumApi> sum;
  Answers* const answers;
};

TEST(HandedOverTest, BareNumbersFollowTheirGrainAndANamesakeIsRefused) {
  Neighbor::Answers answers;
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Sum>()}});
  ASSERT_EQ(cluster.system(0).Grain<SumApi>("a").Ask(1).value(), 1);
  const int host = cluster.NodeOf({"sum", "a"}).value();
  System& system = cluster.system(host);
  system.Spawn<Neighbor>("neighbor", system.Grain<SumApi>("a"), &answers).value().Tell(Nap{});
  cluster.RunFor(100ms);

  ASSERT_EQ(cluster.Drain(host), Status());
  cluster.RunFor(1s);

  EXPECT_EQ(cluster.NodeOf({"sum", "a"}), 1 - host);
  EXPECT_EQ(answers.to_int, StatusOr<int>(112));
  EXPECT_THAT(answers.to_bool.status().ToString(),
              HasSubstr("INVALID_ARGUMENT: send bool to sum/a"));
}

}  // namespace quern::testing::handed_over_test
