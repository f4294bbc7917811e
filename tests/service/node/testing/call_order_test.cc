// Calls that take a route of their own keep the order of their sender.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "quern/ask_many.h"
#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::call_order_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

// The numbers that each key has handled, in any activation.
std::map<std::string, std::vector<int>>& Recorded() {
  static std::map<std::string, std::vector<int>> handled;
  return handled;
}

constexpr int kEnd = -1;

struct TapeApi : Protocol<int(int)> {
  static constexpr std::string_view kKind = "tape";
};
struct Tape : Grain<TapeApi> {
  int On(const int& number) {
    number == kEnd ? DeactivateSoon() : Recorded()[key()].push_back(number);
    return number;
  }
};

// The parameter says whether there are two datacenters.
class CallOrderTest : public ::testing::TestWithParam<bool> {
 protected:
  CallOrderTest() {
    Recorded().clear();
    for (int i = 0; i < 12; ++i) keys_.push_back(std::to_string(i));
  }

  System& near() { return cluster_.system(0); }
  Ref<TapeApi> Near(const std::string& key) { return near().Grain<TapeApi>(key); }
  Ref<TapeApi> Far(const std::string& key) {
    return cluster_.system(cluster_.size() - 1).Grain<TapeApi>(key);
  }

  // Leaves the near node with the location of an activation that has ended.
  void MakeStale(const std::string& key) {
    ASSERT_TRUE(Far(key).Ask(0).ok());
    ASSERT_TRUE(Near(key).Ask(kEnd).ok());
    cluster_.RunFor(1s);
  }

  std::vector<std::string> keys_;
  TestCluster cluster_{{.kinds = {KindOf<Tape>()},
                        .datacenters = GetParam() ? std::vector<std::string>{"eu", "us"}
                                                  : std::vector<std::string>{}}};
};

TEST_P(CallOrderTest, NoLaterCallOvertakesTellIfActive) {
  for (const std::string& key : keys_) {
    ASSERT_TRUE(Far(key).Ask(0).ok());

    for (const int first : {1, 5}) {  // without and with a cached location
      near().TellIfActive(Near(key), first);
      Near(key).Tell(first + 1);
      near().TellIfActive(Near(key), first + 2);
      ASSERT_TRUE(Near(key).Ask(first + 3).ok());
    }

    EXPECT_THAT(Recorded()[key], ElementsAre(0, 1, 2, 3, 4, 5, 6, 7, 8));
  }
}

TEST_P(CallOrderTest, CallsIfActiveFollowTheTellThatActivates) {
  for (const std::string& key : keys_) {
    MakeStale(key);

    Near(key).Tell(1);
    near().TellIfActive(Near(key), 2);
    EXPECT_EQ(near().AskIfActive(Near(key), 3).status(), absl::OkStatus());

    EXPECT_THAT(Recorded()[key], ElementsAre(0, 1, 2, 3));
  }
}

TEST_P(CallOrderTest, AStaleLocationNeitherActivatesNorHidesAGrain) {
  for (const std::string& key : keys_) {
    MakeStale(key);
    near().TellIfActive(Near(key), 7);
    ASSERT_TRUE(Near(key).Ask(1).ok());
    MakeStale(key);
    EXPECT_TRUE(absl::IsNotFound(near().AskIfActive(Near(key), 7).status()));
    MakeStale(key);
    ASSERT_TRUE(Far(key).Ask(2).ok());
    EXPECT_EQ(near().AskIfActive(Near(key), 3).status(), absl::OkStatus());

    EXPECT_THAT(Recorded()[key], ElementsAre(0, 1, 0, 0, 2, 3));
  }
}

TEST_P(CallOrderTest, TellIfActiveKeepsItsPlaceWhileGrainsEndAndMove) {
  constexpr int kRounds = 200;
  for (const std::string& key : keys_) ASSERT_TRUE(Far(key).Ask(0).ok());

  for (int round = 1; round <= kRounds; ++round) {
    if (round % 70 == 0) cluster_.Add();
    for (const std::string& key : keys_) {
      near().TellIfActive(Near(key), 2 * round - 1);
      Near(key).Tell(2 * round);
      if (round % 9 == 0) Near(key).Tell(int{kEnd});
    }
    cluster_.RunFor(round % 11 * round % 7 * (GetParam() ? 20ms : 1ms));
  }
  cluster_.RunFor(20s);

  for (const auto& [key, numbers] : Recorded()) {
    EXPECT_TRUE(std::ranges::is_sorted(numbers))
        << key << ": " << *std::prev(std::ranges::is_sorted_until(numbers));
    EXPECT_EQ(std::ranges::count_if(numbers, [](int n) { return n % 2 == 0; }), kRounds + 1);
  }
}

TEST_P(CallOrderTest, AskManyOvertakesNoEarlierTell) {
  constexpr int kRounds = 40;
  std::vector<Ref<TapeApi>> tapes;
  for (const std::string& key : keys_) {
    MakeStale(key);
    tapes.push_back(Near(key));
  }

  for (int round = 1; round <= kRounds; ++round) {
    if (round == 10) cluster_.Add();
    for (const Ref<TapeApi>& tape : tapes) {
      if (round % 3 == 0) tape.Tell(int{kEnd});
      tape.Tell(2 * round - 1);
    }
    for (const auto& answer : AskMany(tapes, 2 * round))
      ASSERT_EQ(answer.status(), absl::OkStatus());
    cluster_.RunFor(100ms);
  }

  for (const auto& [key, numbers] : Recorded()) {
    EXPECT_TRUE(std::ranges::is_sorted(numbers)) << key;
    EXPECT_EQ(std::ssize(numbers), 2 * kRounds + 1);
  }
}

INSTANTIATE_TEST_SUITE_P(Datacenters, CallOrderTest, ::testing::Bool());

}  // namespace quern::testing::call_order_test
