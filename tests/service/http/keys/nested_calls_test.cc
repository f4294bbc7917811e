// An idempotency key covers the calls that its handler makes.

#include <map>
#include <stdexcept>
#include <vector>

#include "quern/ask_many.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/test_cluster.h"
#include "rig.h"

namespace quern::testing::keys {

using ::testing::HasSubstr;

class NestedCallsTest : public Rig {
 protected:
  // Runs the script, and loses the write of a wallet that follows `landed` others, as a crash does.
  void CallAndCrash(int landed) {
    store_.held_kind = "wallet";
    const HeaderScope scope({{kIdempotencyKeyHeader, "k"}});
    auto reply = order_.AskAsync(Play{}, 1min);
    for (system_.RunFor(4s); landed-- > 0; system_.RunFor(1s)) store_.Land();
    store_.held_kind.clear();
    if (store_.waiting() != 0) store_.Fail(absl::UnavailableError("crashed"));
    EXPECT_FALSE(std::move(reply).Await().ok());
  }

  // Returns a script whose payment times out while the wallet takes a Nap.
  Script ThenPay(std::function<void(Wallet&)> first = [](Wallet&) {}) {
    return [this, first = std::move(first)](Wallet& self, Context&) {
      ++runs_;
      first(self);
      return wallet_.Ask(Pay{100}, 1s);
    };
  }

  static int64_t Paid(const Ref<WalletApi>& wallet) { return wallet.Ask(Get{}).value(); }

  int runs_ = 0;
  const Ref<WalletApi> other_ = system_.Grain<WalletApi>("other");
};

TEST_F(NestedCallsTest, EachWayToCallRunsOnceAcrossACrash) {
  inner_script_ = [&](Wallet&, Context&) { return wallet_.Ask(Pay{10'000}); };
  script_ = [&](Wallet&, Context&) {
    for (int i = 0; i < 2; ++i) wallet_.Ask(Pay{1}).IgnoreError();
    for (int i = 0; i < 3; ++i) wallet_.Tell(Pay{10});
    wallet_.AskAsync(Pay{100}).Await().IgnoreError();
    FiberGroup group;
    group.Go([&] { wallet_.Ask(Pay{1000}).IgnoreError(); });
    group.Wait().IgnoreError();
    return other_.Ask(Play{});
  };
  CrashAfter(script_);
  system_.Deactivate(wallet_).IgnoreError();

  EXPECT_EQ(Call(), "11132");
  EXPECT_EQ(Paid(wallet_), 11'132);
  EXPECT_EQ(Call("another"), "22264");
}

TEST_F(NestedCallsTest, AForwardedCallKeepsItsDerivedKey) {
  inner_script_ = [&](Wallet& self, Context& context) -> StatusOr<int64_t> {
    if (!context.Header("second").empty()) return self.On(Pay{100});
    context.SetHeader("second", "yes").IgnoreError();
    EXPECT_TRUE(Status(context.Forward(wallet_)).ok());
    return 0;
  };
  script_ = [&](Wallet&, Context&) { return other_.Ask(Play{}); };
  CrashAfter(script_);

  EXPECT_EQ(Call(), "100");
}

TEST_F(NestedCallsTest, ADerivedKeyExpiresWithThatOfItsSender) {
  script_ = ThenPay();
  EXPECT_EQ(Call(), "100");

  system_.RunFor(61min);

  EXPECT_EQ(Call(), "200");
}

TEST_F(NestedCallsTest, AHandlerThatThrowsRunsAgainOnlyIfItHadNoEffect) {
  script_ = [&](Wallet&, Context&) -> int64_t {
    if (++runs_ > 1) plain_.Ask(Pay{100}).IgnoreError();
    throw std::runtime_error("oops");
  };

  for (int i = 0; i < 4; ++i) EXPECT_EQ(Call(), "UNKNOWN");

  EXPECT_EQ(Paid(plain_), 100);
}

TEST_F(NestedCallsTest, ARetryContinuesAfterATimeout) {
  script_ = ThenPay([&](Wallet&) { other_.Tell(Pay{1}); });
  for (int i = 0; i < 2; ++i) {
    wallet_.Tell(Nap{});
    EXPECT_EQ(Call(), "DEADLINE_EXCEEDED resumable");
    system_.Deactivate(order_).IgnoreError();
  }

  EXPECT_EQ(Call(), "100");
  EXPECT_EQ(Call(), "100");
  EXPECT_EQ(runs_, 3);
  EXPECT_EQ(Paid(other_), 1);
}

TEST_F(NestedCallsTest, ARetryDoesNotRepeatAChangeThatWasNotSaved) {
  script_ = ThenPay([](Wallet& self) { ++*self.paid; });
  wallet_.Tell(Nap{});

  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED final");
  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED final");

  EXPECT_EQ(Paid(order_), 1);
}

TEST_F(NestedCallsTest, ARetryGetsTheReplyThatCameTooLate) {
  inner_script_ = [](Wallet& self, Context& context) {
    context.Sleep(2s).IgnoreError();
    return self.On(Pay{100});
  };
  script_ = [&](Wallet&, Context&) { return wallet_.Ask(Play{}, 1s); };

  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED resumable");
  EXPECT_EQ(Call(), "100");
}

TEST_F(NestedCallsTest, ATimeoutIsFinalAfterAnEffectThatWouldRepeat) {
  const std::function<void(Wallet&)> effects[] = {
      [&](Wallet&) { plain_.Tell(Pay{1}); },
      [&](Wallet&) { plain_.Ask(Pay{1}).IgnoreError(); },
      [&](Wallet&) { other_.Tell(Later{}); },
      [](Wallet& self) { self.paid.Save().IgnoreError(); },
      [](Wallet&) { Offload([] {}).IgnoreError(); },
      [&](Wallet&) {
        for (size_t i = 0; i < kResumableCallsMax; ++i) other_.Tell(Get{});
      }};
  for (const auto& effect : effects) {
    const std::string key = std::to_string(runs_);
    script_ = ThenPay(effect);
    wallet_.Tell(Nap{});

    EXPECT_EQ(Call(key), "DEADLINE_EXCEEDED final") << key;
    EXPECT_EQ(Call(key), "DEADLINE_EXCEEDED final") << key;
  }
  EXPECT_EQ(runs_, 6);
}

TEST_F(NestedCallsTest, ARetryContinuesAfterAnOwnTransientErrorThatFollowsOneCall) {
  script_ = [&](Wallet&, Context&) -> StatusOr<int64_t> {
    const auto paid = wallet_.Ask(Pay{100});
    return ++runs_ < 3 ? absl::UnavailableError("closed") : paid;
  };

  for (const char* reply : {"UNAVAILABLE", "UNAVAILABLE", "100"}) EXPECT_EQ(Call(), reply);
}

TEST_F(NestedCallsTest, AnOwnTransientErrorSaysThatItIsFinalIfACallMayBeUndone) {
  script_ = [&](Wallet&, Context&) {
    ++runs_;
    for (const int cents : {100, -100}) wallet_.Ask(Pay{cents}).IgnoreError();
    return absl::UnavailableError("closed");
  };

  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(AskWithKey(order_, "k", Play{}).status().ToString(), HasSubstr("is final"));
  }
  EXPECT_EQ(runs_, 1);
}

TEST_F(NestedCallsTest, ARetryContinuesAfterAStopUnlessTheHandlerHasSentSince) {
  for (const bool refunds : {false, true}) {
    const std::string key = refunds ? "refunds" : "returns";
    script_ = [&](Wallet&, Context& context) -> StatusOr<int64_t> {
      other_.Ask(Pay{1}).IgnoreError();
      const auto paid = wallet_.Ask(Pay{100});
      const Status slept = context.Sleep(30s);
      if (!slept.ok() && refunds) wallet_.Tell(Pay{-100});
      return slept.ok() ? paid : slept;
    };
    {
      const HeaderScope scope({{kIdempotencyKeyHeader, key}});
      auto reply = order_.AskAsync(Play{}, 1min);
      system_.RunFor(1s);
      order_.cell()->Handler()->RequestStop();
      EXPECT_TRUE(absl::IsCancelled(std::move(reply).Await().status()));
    }

    EXPECT_EQ(Call(key), refunds ? "CANCELLED" : "100");
    EXPECT_EQ(Paid(wallet_), 100);
  }
}

TEST_F(NestedCallsTest, ACrashBetweenASaveAndItsReplyNamesTheWayOut) {
  script_ = ThenPay();
  CallAndCrash(/*landed=*/1);

  EXPECT_THAT(AskWithKey(order_, "k", Play{}).status().ToString(), HasSubstr("ReplyWhenSaved()"));
  EXPECT_EQ(Paid(wallet_), 100);
}

TEST_F(NestedCallsTest, AHeldSaveAndItsReplyAreOneWrite) {
  inner_script_ = [](Wallet& self, Context&) { return self.paid.ReplyWhenSaved(++*self.paid); };
  for (const int landed : {0, 1}) {
    const auto wallet = landed == 0 ? wallet_ : other_;
    script_ = [&](Wallet&, Context&) { return wallet.Ask(Play{}, 1s); };
    CallAndCrash(landed);
    system_.Deactivate(wallet).IgnoreError();

    EXPECT_EQ(std::exchange(store_.writes, 0), 1);
    EXPECT_EQ(Call(), "1");
    system_.RunFor(61min);
  }
}

TEST_F(NestedCallsTest, AKindWithoutRepliesRepeatsNeitherItsChangesNorItsCalls) {
  inner_script_ = [&](Wallet& self, Context&) {
    self.On(Pay{-100}).IgnoreError();
    return wallet_.Ask(Pay{100});
  };
  script_ = [&](Wallet&, Context&) { return plain_.Ask(Play{}); };
  CrashAfter(script_);

  EXPECT_EQ(Call(), "UNKNOWN");

  EXPECT_EQ(Paid(plain_), -100);
  EXPECT_EQ(Paid(wallet_), 100);
}

TEST_F(NestedCallsTest, ASecondRunDoesNotSendOtherValues) {
  script_ = [&](Wallet&, Context&) {
    const auto paid = other_.Ask(Pay{++runs_});
    return paid.ok() ? wallet_.Ask(Get{}, 1s) : paid;
  };
  wallet_.Tell(Nap{});

  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED resumable");
  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED final");
  EXPECT_EQ(Paid(other_), 1);
}

TEST_F(NestedCallsTest, AHandlerThatHasUndoneACallDoesNotRunAgain) {
  script_ = [&](Wallet&, Context&) {
    other_.Ask(Pay{100}).IgnoreError();
    auto shipped = wallet_.Ask(Get{}, 1s);
    if (!shipped.ok()) other_.Ask(Pay{-100}).IgnoreError();
    return shipped;
  };
  wallet_.Tell(Nap{});
  EXPECT_EQ(Call("without a crash"), "DEADLINE_EXCEEDED final");
  wallet_.Tell(Nap{});

  CrashAfter(script_);

  EXPECT_EQ(Call(), "UNKNOWN");
  EXPECT_EQ(Paid(other_), 0);
}

TEST_F(NestedCallsTest, AFullReceiverRefusesOnlyARepetitionThatItHasForgotten) {
  const Script first = script_ = [&](Wallet&, Context&) {
    const auto paid = other_.Ask(Pay{1});
    return paid.ok() ? wallet_.Ask(Get{}, 1s) : paid;
  };
  wallet_.Tell(Nap{});
  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED resumable");
  inner_script_ = [](Wallet& self, Context&) {
    self.paid.Save().IgnoreError();
    return absl::OutOfRangeError(std::string(1000, 'x'));
  };
  script_ = [&](Wallet&, Context&) {
    int64_t handled = 0;
    while (handled < 450 && absl::IsOutOfRange(other_.Ask(Play{}).status())) ++handled;
    return handled;
  };

  EXPECT_EQ(Call("many"), "450");
  system_.Deactivate(other_).IgnoreError();
  script_ = first;

  EXPECT_EQ(Call(), "DEADLINE_EXCEEDED final");
  EXPECT_EQ(Show(AskWithKey(other_, "own", Pay{10})), "11");
}

TEST_F(NestedCallsTest, UnderADerivedKeyASaveWaitsAndAReadWritesNothing) {
  inner_script_ = [&](Wallet& self, Context& context) {
    EXPECT_TRUE(context.headers().empty());
    self.paid.Save().IgnoreError();
    return ++runs_;
  };
  script_ = [&](Wallet&, Context&) { return wallet_.Ask(Get{}); };
  store_.held_kind = "wallet";
  EXPECT_EQ(Call("read"), "0");
  script_ = [&](Wallet&, Context&) { return wallet_.Tell(Play{}), 0; };
  system_.RunUntilIdle();
  ASSERT_THAT(AskWithKey(order_, "write", Play{}), IsOk());
  system_.RunUntilIdle();
  EXPECT_EQ(runs_, 0);

  store_.held_kind.clear();
  store_.Land();
  system_.RunUntilIdle();

  EXPECT_EQ(runs_, 1);
}

TEST_F(NestedCallsTest, ACallWithFullHeadersIsSentWithoutAKey) {
  script_ = [&](Wallet&, Context& context) {
    EXPECT_THAT(context.SetHeader("n", std::string(kHeadersBytesMax - 1, 'x')), IsOk());
    return wallet_.Ask(Pay{1});
  };

  EXPECT_EQ(Call(), "1");
}

TEST_F(NestedCallsTest, AKeyOfAnotherCallThatAnOlderNodePassesOnIsIgnored) {
  const HeaderScope scope(
      {{"quern-derived-key", "AAAAAAAAAAAAAAAAAAAA,~AAAAAAAAAAAAAAAAAAA,9000000000000000000"}});

  EXPECT_EQ(Show(wallet_.Ask(Pay{1})), "1");
  EXPECT_EQ(Show(wallet_.Ask(Pay{1})), "2");
}

TEST_F(NestedCallsTest, ACallUnderAKeyIsAnEffectForADeferredThatItsHandlerAnswers) {
  inner_script_ = [](Wallet&, Context&) { return absl::UnavailableError("closed"); };
  script_ = [&](Wallet& self, Context&) {
    wallet_.Tell(Pay{1});
    self.later.Answer(plain_.Ask(Play{}));
    return 0;
  };
  auto later = order_.AskAsync(Later{});

  Call();

  EXPECT_EQ(Show(std::move(later).Await()), "DEADLINE_EXCEEDED");
}

TEST(NestedCallsInRowsTest, ARetryContinuesAfterTheRepliesHaveBecomeRows) {
  const Script script = [](Wallet&, Context& context) {
    const auto paid = context.Grain<WalletApi>("a").Ask(Pay{1});
    const auto read = context.Grain<WalletApi>("busy").Ask(Get{}, 1s);
    return read.ok() ? paid : read;
  };
  StepSystem system;
  ASSERT_THAT(system.Host<Wallet>({.idle_timeout = 10s, .keep_replies = 1h}, &script), IsOk());
  const auto order = system.Grain<WalletApi>("order");
  system.Grain<WalletApi>("busy").Tell(Nap{});
  EXPECT_EQ(Show(AskWithKey(order, "k", Play{})), "DEADLINE_EXCEEDED resumable");
  system.RunFor(5s);

  for (int calls = 1; calls <= 400; ++calls) {
    ASSERT_THAT(AskWithKey(order, std::to_string(calls), Play{}), IsOkAndHolds(calls + 1));
    if (calls % 200 != 0) continue;
    system.RunFor(1min);
    EXPECT_EQ(Show(AskWithKey(order, "k", Play{})), "1");
  }
}

TEST(NestedCallsAcrossReleasesTest, ARetryDoesNotRepeatACallWhoseReplyHasExpired) {
  const Script script = [](Wallet&, Context& context) {
    context.Grain<WalletApi>("a").Ask(Pay{100}).IgnoreError();
    return context.Grain<WalletApi>("busy").Ask(Get{}, 1s);
  };
  for (const Duration kept_later : {Duration(1min), Duration(2h)}) {
    MemoryStateStore store;
    const auto host = [&](StepSystem& system, Duration kept) {
      EXPECT_THAT(system.Host<Wallet>({.kind = "order", .keep_replies = 1h}, &script), IsOk());
      EXPECT_THAT(system.Host<Wallet>({.keep_replies = kept}, &script), IsOk());
      return system.Grain<WalletApi>("a", "order");
    };
    {
      StepSystem first({.system = {.state_store = &store}});
      const auto order = host(first, 1min);
      first.Grain<WalletApi>("busy").Tell(Nap{});
      ASSERT_EQ(Show(AskWithKey(order, "k", Play{})), "DEADLINE_EXCEEDED resumable");
      first.RunFor(10min);
    }
    StepSystem second({.system = {.state_store = &store}});
    second.RunFor(11min);

    EXPECT_EQ(Show(AskWithKey(host(second, kept_later), "k", Play{})), "DEADLINE_EXCEEDED final");

    EXPECT_EQ(Show(second.Grain<WalletApi>("a").Ask(Get{})), "100");
  }
}

TEST(ClusterNestedCallsTest, ARetryAfterTheCrashOfItsNodePaysOnce) {
  const std::map<std::string, std::string> replies = {{"wallet", "100"}, {"plain", "UNKNOWN"}};
  for (const auto& [kind, reply] : replies) {
    const Script script = [&to = kind](Wallet&, Context& context) {
      auto paid = context.Grain<WalletApi>("a", to).Ask(Pay{100});
      context.Sleep(3s).IgnoreError();
      return paid;
    };
    const GrainPlacement local{.strategy = PlacementStrategy::kLocal};
    TestCluster cluster(
        {.nodes = 3,
         .kinds = {KindOf<Wallet>({.placement = local, .keep_replies = 1h}, &script),
                   KindOf<Wallet>({.kind = "plain", .placement = local}, &script)}});
    const auto wallet = cluster.system(0).Grain<WalletApi>("a", kind);
    const auto order = cluster.system(2).Grain<WalletApi>("order");
    ASSERT_EQ(Show(wallet.Ask(Get{})), "0");
    ASSERT_EQ(Show(cluster.system(1).Grain<WalletApi>("order").Ask(Get{})), "0");
    {
      const HeaderScope scope({{kIdempotencyKeyHeader, "k"}});
      auto first = order.AskAsync(Play{}, 1min);
      cluster.RunFor(1s);
      cluster.Crash(1);
      ASSERT_FALSE(std::move(first).Await().ok());
    }
    ASSERT_THAT(cluster.Settle(), IsOk());
    ASSERT_EQ(Show(wallet.Ask(Get{})), "100");

    EXPECT_EQ(Show(AskWithKey(order, "k", Play{})), reply);

    EXPECT_EQ(Show(wallet.Ask(Get{})), "100");
  }
}

TEST(ClusterNestedCallsTest, ARetryContinuesAcrossNodes) {
  const Script script = [](Wallet&, Context& context) {
    std::vector<Ref<WalletApi>> wallets;
    for (const char* key : {"a", "b", "c", "d", "e", "f"})
      wallets.push_back(context.Grain<WalletApi>(key));
    int64_t sum = 0;
    for (const auto& paid : AskMany(wallets, Pay{1})) sum += paid.value();
    return context.Grain<WalletApi>("busy").Ask(Pay{sum}, 1s);
  };
  TestCluster cluster({.nodes = 3, .kinds = {KindOf<Wallet>({.keep_replies = 1h}, &script)}});
  const auto order = cluster.system(0).Grain<WalletApi>("order");
  cluster.system(0).Grain<WalletApi>("busy").Tell(Nap{});

  EXPECT_EQ(Show(AskWithKey(order, "k", Play{})), "DEADLINE_EXCEEDED resumable");
  cluster.RunFor(5s);

  EXPECT_EQ(Show(AskWithKey(order, "k", Play{})), "6");
}

}  // namespace quern::testing::keys
