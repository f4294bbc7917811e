// A tell that is delayed on its way is never handled after a later one of its sender.

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "forwarded_tells.h"
#include "quern/quern.h"
#include "quern/runtime/network_inbox.h"
#include "quern/runtime/router.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::late_tell_test {

using namespace std::chrono_literals;

TEST_F(ForwardedTellTest, TellsThatACrashedNodeHasPassedToAnotherForwarderComeFirst) {
  for (const int host : {1, 5}) {
    host == 1 ? Start(1) : Start(1, {"callers", "hosts"});
    MoveTapes(host, host + 1);
    TellAll<TapeApi>(host + 1, Visit{.ends = true});
    world_.has_store = false;
    TellAll<TapeApi>(0, Digit{1});
    cluster_->Crash(host);
    cluster_->RunFor(3s);

    world_.has_store = true;
    TellAll<TapeApi>(0, Digit{2});

    ExpectTapes("012");
  }
}

TEST_F(ForwardedTellTest, TheTellsOfACrashedGrainNeverFollowThoseOfItsSuccessor) {
  Start(1);
  TellAll<TapeApi>(1, Visit{});
  TellAll<PenApi>(0, Digit{0});
  TellAll<TapeApi>(1, Visit{.ends = true});
  world_.has_store = false;
  TellAll<PenApi>(0, Digit{1});
  cluster_->Crash(0);
  cluster_->RunFor(3s);

  world_.has_store = true;
  TellAll<PenApi>(3, Digit{2});

  ExpectTapes(::testing::AnyOf("012", "02"));
}

TEST_F(ForwardedTellTest, AGrainThatMovesIsNotOvertakenAfterACrashInAnotherDatacenter) {
  Start(1, {"callers", "hosts"});
  MoveTapes(5, 6);
  TellAll<TapeApi>(6, Visit{.ends = true});
  world_.has_store = false;
  TellAll<PenApi>(0, Digit{1});
  cluster_->Crash(5);
  TellAll<PenApi>(0, Visit{.ends = true});
  cluster_->RunFor(3s);

  world_.has_store = true;
  TellAll<PenApi>(3, Digit{2});

  ExpectTapes(::testing::AnyOf("012", "02"));
}

TEST_F(ForwardedTellTest, TellsThatANodeHasPassedOnLongBeforeItsLeaveComeFirst) {
  Start(1);
  MoveTapes(1, 2);
  TellAll<TapeApi>(2, Visit{.ends = true});
  world_.is_store_busy = true;
  TellAll<TapeApi>(0, Digit{1});
  ASSERT_THAT(cluster_->Stop(1), IsOk());
  cluster_->RunFor(40s);

  cluster_->Pause(2);
  world_.is_store_busy = false;
  TellAll<TapeApi>(0, Digit{2});
  cluster_->Resume(2);

  ExpectTapes("012");
}

TEST_F(ForwardedTellTest, TellsThatWaitInTheFormerHolderOfAHomeComeFirst) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  cluster_->RunFor(3s);
  TellAll<TapeApi>(0, Digit{0});
  TellAll<TapeApi>(4, Visit{.ends = true});
  world_.has_store = false;
  TellAll<TapeApi>(0, Digit{1});
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);

  TellWhilePaused<TapeApi>(0, /*paused=*/4);

  ExpectTapes("012");
}

TEST_F(ForwardedTellTest, AGrainThatMovesKeepsItsOrderWhileItsReceiverMovesTwice) {
  for (const int host : {1, 5}) {
    host == 1 ? Start(1) : Start(1, {"callers", "hosts"});
    TellAll<TapeApi>(host, Visit{});
    cluster_->RunFor(3s);
    LeaveADigitAt(host);
    cluster_->Pause(host);
    world_.has_store = true;
    TellAll<TapeApi>(host + 1, Visit{});
    NetworkPort& second = cluster_->system(host + 1).network_port();
    for (int key = 0; key < kTapes; ++key)
      second.Deactivate({"tape", std::to_string(key)}, absl::OkStatus());
    cluster_->RunFor(500ms);

    TellAll<PenApi>(3, Digit{2});
    cluster_->Resume(host);

    ExpectTapes("012");
  }
}

TEST_F(ForwardedTellTest, AGrainThatMovesKeepsItsOrderWhileTheHomeOfItsReceiverMoves) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  cluster_->RunFor(3s);
  LeaveADigitAt(4);
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);

  TellWhilePaused<PenApi>(3, /*paused=*/4);

  ExpectTapes("012");
}

TEST_F(ForwardedTellTest, TellsThatACrashedNodeHasLeftInTheFormerHolderOfAHomeComeFirst) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  cluster_->RunFor(3s);
  MoveTapes(4, 5);
  TellAll<TapeApi>(5, Visit{.ends = true});
  world_.has_store = false;
  TellAll<TapeApi>(0, Digit{1});
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->Crash(4);
  cluster_->RunFor(8s);

  TellWhilePaused<TapeApi>(0, /*paused=*/5);

  ExpectTapes("012");
}

TEST_F(ForwardedTellTest, AGrainThatMovesKeepsItsOrderHoweverLongItsTellsWait) {
  for (const bool home_moves : {false, true}) {
    const int host = home_moves ? 4 : 1;
    home_moves ? Start(1, {"callers", "former", "next"}) : Start(1);
    TellAll<TapeApi>(host, Visit{});
    cluster_->RunFor(3s);
    LeaveADigitAt(host);
    world_.is_store_busy = true;
    if (home_moves) {
      ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
    }
    cluster_->RunFor(100s);

    TellWhilePaused<PenApi>(3, /*paused=*/host);

    ExpectTapes("012");
  }
}

TEST_F(ForwardedTellTest, TellsOfAForwarderThatMissesTheRollCallAreRefused) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  TellAll<PenApi>(0, Visit{});
  cluster_->RunFor(3s);
  LeaveADigitAt(4);
  ASSERT_EQ(world_.tapes["0"], "0");
  world_.is_store_busy = true;
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);
  const int joiner = cluster_->Add("next");
  cluster_->RunFor(5s);
  cluster_->Pause(4);

  world_.is_store_busy = false;
  world_.has_store = true;
  TellAll<PenApi>(joiner, Digit{2});
  cluster_->RunFor(4s);
  cluster_->Resume(4);

  ExpectTapes("02");
}

TEST_F(ForwardedTellTest, TellsInAFormerHolderThatWasCutOffNeverFollowLaterOnes) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  cluster_->RunFor(3s);
  TellAll<TapeApi>(0, Digit{0});
  TellAll<TapeApi>(4, Visit{.ends = true});
  world_.is_store_busy = true;
  TellAll<TapeApi>(0, Digit{1});
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(5s);
  cluster_->CutBetween("former", "next");
  cluster_->CutBetween("former", "callers");
  world_.is_store_busy = false;
  TellAll<TapeApi>(0, Digit{2});
  cluster_->RunFor(25s);

  cluster_->Heal();

  ExpectTapes(::testing::AnyOf("012", "02"));
}

TEST_F(ForwardedTellTest, ANodeThatStartsAfterTheMoveOfAHomeNamesItsForwarders) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(4, Visit{});
  cluster_->RunFor(3s);
  LeaveADigitAt(4);
  world_.is_store_busy = true;
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);
  const int joiner = cluster_->Add("next");
  cluster_->RunFor(5s);

  TellWhilePaused<PenApi>(joiner, /*paused=*/4);

  ExpectTapes("012");
}

// The node of the pens' successors still has routes to an earlier host than the one that holds their digits.
TEST_F(ForwardedTellTest, ATellOnAStaleRouteWaitsForALaterForwarderInTheFormerHolder) {
  Start(1, {"callers", "former", "next"});
  TellAll<TapeApi>(5, Visit{});
  cluster_->RunFor(3s);
  TellAll<TapeApi>(6, Visit{});
  TellAll<TapeApi>(5, Visit{.ends = true});
  TellAll<TapeApi>(4, Visit{});
  LeaveADigitAt(4);
  TellAll<PenApi>(6, Digit{2});
  ASSERT_THAT(cluster_->DrainDatacenter("former", "next"), IsOk());
  cluster_->RunFor(8s);

  cluster_->Pause(4);
  world_.has_store = true;
  cluster_->RunFor(2s);
  cluster_->Resume(4);

  ExpectTapes("012");
}

struct TapeActor : Actor<TapeApi> {
  explicit TapeActor(World* its_world) : world(its_world) {}
  void On(const Digit& digit) const { world->tapes["actor"] += std::to_string(digit.value); }
  void On(const Visit&) {}

  World* const world;
};

// Returns a tell as it comes from a peer. The digit is also the epoch of its sender.
RemoteMessage Decode(NetworkInbox& inbox, int32_t digit) {
  std::string body;
  Codec<Digit>::Encode({digit}, &body);
  const SenderStamp sender{{"pen", "a"}, {.counter = static_cast<uint64_t>(digit)}};
  const Headers headers;
  ArrivedMessage arrived{"tape", Codec<Digit>::kName, body, kNever, sender, {}, headers, nullptr};
  return inbox.Decode(arrived).value();
}

// The key function lets the tell of the successor pass while the router has the late one.
TEST_F(ForwardedTellTest, ARouterRefusesATellIfItsSenderIsSupersededBeforeItsDelivery) {
  for (const std::string routee : {"actor", "0"}) {
    Start(1);
    TellAll<TapeApi>(1, Visit{});
    System& system = cluster_->system(1);
    std::function<void()> overtake;
    const auto key = [&](const Digit&) {
      if (overtake) std::exchange(overtake, nullptr)();
      return std::string();
    };
    const RouterOptions options{.strategy = Routing::kConsistentHash, .key = RouteBy<TapeApi>(key)};
    const Ref<TapeApi> tape = routee == "actor" ? system.Spawn<TapeActor>(routee, &world_).value()
                                                : system.Grain<TapeApi>(routee);
    const auto router = system.RouteOver<TapeApi>("router", options, {tape}).value();
    const auto inbox = NetworkInbox::For(system.network_port());
    overtake = [&] { inbox->DeliverToActor(router.path(), Decode(*inbox, 2)); };

    inbox->DeliverToActor(router.path(), Decode(*inbox, 1));
    cluster_->RunFor(1s);

    EXPECT_EQ(world_.tapes[routee], "2") << routee;
  }
}

// Two readers decode the tells of two activations, and the later one delivers first.
TEST(SenderFenceTest, ATellIsRefusedIfItsSenderIsSupersededBeforeItsDelivery) {
  World world;
  StepSystem system;
  ASSERT_THAT(system.Host<Tape>({}, &world), IsOk());
  ASSERT_THAT(system.Grain<TapeApi>("grain").Ask(Visit{}), IsOk());
  const std::string actor(system.Spawn<TapeActor>("actor", &world).value().path());
  NetworkPort& port = system.network_port();
  const auto inbox = NetworkInbox::For(port);
  RemoteMessage late_for_grain = Decode(*inbox, 1);
  RemoteMessage late_for_actor = Decode(*inbox, 1);
  RemoteMessage next = Decode(*inbox, 2);

  port.DeliverToGrain({"tape", "grain"}, std::nullopt, next);
  port.DeliverToGrain({"tape", "grain"}, std::nullopt, late_for_grain);
  inbox->DeliverToActor(actor, Decode(*inbox, 2));
  inbox->DeliverToActor(actor, std::move(late_for_actor));
  system.RunFor(1s);

  EXPECT_EQ(world.tapes["grain"], "2");
  EXPECT_EQ(world.tapes["actor"], "2");
}

}  // namespace quern::testing::late_tell_test
