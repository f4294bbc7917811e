// Forwarded tells keep their order when the forwarder, or the nodes that know about it, have gone.

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "forwarded_tells.h"
#include "quern/testing/status_matchers.h"

namespace quern::testing::late_tell_test {
namespace {

using namespace std::chrono_literals;

TEST_F(ForwardedTellTest, AForwarderThatWasGivenUpStaysRefusedAfterARestartOfTheNewHolder) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  TellAll<PenApi>(0, Visit{});
  cluster_->RunFor(3s);
  LeaveADigitAt(4);
  world_.is_store_busy = true;
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);
  const int joiner = cluster_->Add("next");
  cluster_->RunFor(5s);
  cluster_->Pause(4);
  world_.is_store_busy = false;
  world_.has_store = true;
  TellAll<PenApi>(joiner, Digit{2});
  ASSERT_TRUE(cluster_->RunUntil([this] { return world_.tapes["0"] == "02"; }, 5s));
  cluster_->RunFor(500ms);

  cluster_->RestartDatacenter("next");
  cluster_->RunFor(2s);
  cluster_->Resume(4);
  cluster_->RunFor(30s);

  ExpectTapes("02");
}

TEST_F(ForwardedTellTest, ALeaverLosesNoneOfTheTellsThatItForwards) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Start(seed);
    TellAll<TapeApi>(1, Visit{});
    LeaveADigitAt(1);
    world_.has_store = true;

    ASSERT_THAT(cluster_->Stop(1), IsOk());
    TellAll<PenApi>(3, Digit{2});

    ExpectTapes("012");
  }
}

// The forwarder owns some of the tapes' partitions, so no owner names it after its crash.
TEST_F(ForwardedTellTest, TellsInTransitFromAForwarderThatIsGoneNeverFollowLaterOnes) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Start(seed);
    TellAll<TapeApi>(1, Visit{});
    LeaveADigitAt(1);
    cluster_->Pause(1);
    world_.has_store = true;
    TellAll<TapeApi>(2, Visit{});
    cluster_->Pause(2);
    cluster_->Resume(1);
    cluster_->RunFor(1s);

    cluster_->Crash(1);
    TellAll<PenApi>(3, Digit{2});
    cluster_->Resume(2);

    ExpectTapes(::testing::AnyOf("012", "02"));
  }
}

// Each pen continues as soon as its tape has started in the next holder, which is much closer to it.
TEST_F(ForwardedTellTest, TellsThatTheLastMemberOfADatacenterForwardsComeFirst) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  TellAll<PenApi>(0, Visit{});
  cluster_->RunFor(3s);
  for (const int node : {5, 6, 7}) ASSERT_THAT(cluster_->Stop(node), IsOk());
  cluster_->SetRoundTrip("callers", "next", 2ms);
  cluster_->SetRoundTrip("former", "next", 300ms);
  LeaveADigitAt(4);
  world_.with_store = "next";
  world_.on_start_with_store = [pens = &cluster_->system(8)](const std::string& key) {
    pens->Grain<PenApi>(key).Tell(Digit{2});
  };

  ASSERT_THAT(cluster_->Stop(4), IsOk());

  ExpectTapes("012");
}

}  // namespace
}  // namespace quern::testing::late_tell_test
