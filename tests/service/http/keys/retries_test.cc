// A retry with a key repeats no effect of a handler or a route, whatever these call.

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "quern/channel/system_topics.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/numbered_keys.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/transaction.h"
#include "rig.h"

namespace quern::testing::keys::retries {

using ::testing::HasSubstr;

struct Look {
  static constexpr bool kQuernRead = true;
};
struct TillApi : Protocol<int64_t(Pay), int64_t(Play), int64_t(Look)> {};
struct Till : Actor<TillApi> {
  explicit Till(int64_t* its_sum, int64_t first = 0) : sum(its_sum) { *sum += first; }
  int64_t On(const Pay& m) const { return *sum += m.cents; }
  int64_t On(const Play&) const { return *sum += 100; }
  int64_t On(const Look&) const { return *sum; }
  int64_t* const sum;
};

class RetriesTest : public Rig {
 protected:
  // Returns what all receivers have got.
  int64_t Paid() {
    system_.RunFor(1s);
    int64_t sum = in_till_;
    for (const auto& wallet : {wallet_, other_, plain_}) sum += wallet.Ask(Get{}).value();
    return sum;
  }

  int64_t runs_ = 0;
  int64_t in_till_ = 0;
  const Ref<WalletApi> other_ = system_.Grain<WalletApi>("other");
  const Ref<TillApi> till_ = system_.Spawn<Till>("till", &in_till_).value();
};

TEST_F(RetriesTest, AnEffectThatCannotBeDeduplicatedDoesNotRunAgainAfterACrash) {
  inner_script_ = [&](Wallet&, Context&) { return wallet_.Ask(Pay{1}); };
  const auto pay = [&] { plain_.Ask(Pay{1}).IgnoreError(); };
  const std::map<std::string, std::function<void(Context&)>> effects = {
      {"ask", [&](Context&) { pay(); }},
      {"tell", [&](Context&) { plain_.Tell(Pay{1}); }},
      {"async", [&](Context&) { plain_.AskAsync(Pay{1}).Await().IgnoreError(); }},
      {"actor", [&](Context&) { till_.Tell(Pay{1}); }},
      {"chain", [&](Context&) { plain_.Ask(Play{}).IgnoreError(); }},
      {"offload", [&](Context&) { Offload([&] { till_.Tell(Pay{1}); }).IgnoreError(); }},
      {"spawn", [&](Context& context) { context.SpawnUnnamed<Till>(&in_till_, 1).IgnoreError(); }},
      {"callback",
       [&](Context&) { AskThen(wallet_, Get{}, 1s, [&](const auto&) { till_.Tell(Pay{1}); }); }},
      {"later call",
       [&](Context&) {
         wallet_.Ask(Get{}).IgnoreError();
         pay();
       }},
      {"fiber", [&](Context&) {
         FiberGroup group;
         group.Go(pay);
         group.Wait().IgnoreError();
       }}};
  for (const auto& effect : effects) {
    const int64_t before = Paid();
    CrashAfter([&](Wallet&, Context& context) { return effect.second(context), 0; },
               effect.first.c_str());

    EXPECT_EQ(Call(effect.first), "UNKNOWN") << effect.first;
    EXPECT_EQ(Paid() - before, 1) << effect.first;
  }
}

TEST_F(RetriesTest, ARetryContinuesAfterACrashEvenIfParallelCallsChangeTheirOrder) {
  CrashAfter([&](Wallet&, Context&) {
    const bool is_first = ++runs_ == 1;
    auto one = wallet_.AskAsync(Pay{is_first ? 1 : 10});
    auto two = wallet_.AskAsync(Pay{is_first ? 10 : 1});
    std::move(one).Await().IgnoreError();
    std::move(two).Await().IgnoreError();
    return other_.Ask(Pay{100});
  });

  EXPECT_EQ(Call(), "100");
  EXPECT_EQ(Paid(), 111);
}

TEST_F(RetriesTest, ARetryWithOtherValuesOrAnotherReceiverHasNoEffect) {
  const std::function<StatusOr<int64_t>()> second_calls[] = {
      [&] { return wallet_.Ask(Pay{2}); }, [&] { return other_.Ask(Pay{1}); },
      [&] { return plain_.Ask(Pay{1}); }, [&] { return till_.Ask(Pay{1}); }};
  for (const auto& second_call : second_calls) {
    const std::string key = std::to_string(++runs_);
    CrashAfter([&](Wallet&, Context&) { return wallet_.Ask(Pay{1}); }, key.c_str());
    script_ = [&](Wallet&, Context&) { return second_call(); };

    EXPECT_EQ(Call(key), "DEADLINE_EXCEEDED final");
    EXPECT_EQ(Paid(), runs_);
  }
}

TEST_F(RetriesTest, ARetryThatLeavesOutACallNeitherSavesNorReportsItsResult) {
  const Script pays = [&](Wallet&, Context&) { return wallet_.Ask(Pay{1}); };
  CrashAfter(pays, "answers");
  CrashAfter(pays, "saves");

  script_ = [](Wallet&, Context&) { return absl::FailedPreconditionError("nothing was paid"); };
  EXPECT_EQ(Call("answers"), "UNKNOWN");
  script_ = [](Wallet& self, Context&) { return self.On(Pay{7}); };
  EXPECT_EQ(Call("saves"), "DEADLINE_EXCEEDED final");
  EXPECT_EQ(Show(order_.Ask(Get{})), "0");
}

TEST_F(RetriesTest, AHandlerWithManyCallsDoesNotRunAgainAfterACrash) {
  CrashAfter([&](Wallet&, Context&) {
    for (size_t i = 0; i <= kNotedCallsMax; ++i) wallet_.Tell(Pay{1});
    return 0;
  });

  EXPECT_EQ(Call(), "UNKNOWN");
  EXPECT_EQ(Paid(), kNotedCallsMax + 1);
}

TEST_F(RetriesTest, NothingLeavesBeforeItsNoteIsStored) {
  script_ = [&](Wallet&, Context&) { return till_.Tell(Pay{1}), plain_.Ask(Pay{10}); };
  store_.held_kind = "order";
  const HeaderScope scope({{kIdempotencyKeyHeader, "k"}});
  auto reply = order_.AskAsync(Play{}, 1min);
  system_.RunFor(1s);
  store_.held_kind.clear();

  store_.Fail(absl::UnavailableError("crashed"));

  EXPECT_FALSE(std::move(reply).Await().ok());
  EXPECT_EQ(in_till_, 0);
  EXPECT_EQ(Call(), "10");
}

TEST_F(RetriesTest, ReadsTellsAndCallsWithoutAKeyCostNoWriteOfTheirOwn) {
  store_.held_kind = "order";
  script_ = [&](Wallet&, Context&) { return plain_.Ask(Pay{1}); };
  EXPECT_EQ(Show(order_.Ask(Play{})), "1");
  script_ = [&](Wallet& self, Context&) {
    till_.Ask(Look{}).IgnoreError();
    wallet_.Tell(Pay{1});
    till_.Tell(Pay{1});
    return self.On(Pay{5});
  };
  const HeaderScope scope({{kIdempotencyKeyHeader, "k"}});
  auto reply = order_.AskAsync(Play{}, 1min);
  system_.RunFor(1s);

  store_.Land();

  EXPECT_EQ(Show(std::move(reply).Await()), "5");
  EXPECT_EQ(store_.writes, 1);
}

TEST_F(RetriesTest, TheNoteOfACallThatHasNotRunIsWithdrawn) {
  inner_script_ = [&](Wallet& self, Context&) -> StatusOr<int64_t> {
    if (++runs_ == 1) return absl::UnavailableError("closed");
    return self.On(Pay{1});
  };
  script_ = [&](Wallet&, Context&) { return plain_.Ask(Play{}); };
  EXPECT_EQ(Call(), "UNAVAILABLE");

  system_.Deactivate(order_).IgnoreError();

  EXPECT_EQ(Call(), "1");
}

TEST_F(RetriesTest, AReceiverThatSavesLaterIsDeduplicatedToo) {
  inner_script_ = [](Wallet& self, Context&) { return *self.paid += 1; };
  CrashAfter([&](Wallet&, Context&) { return wallet_.Ask(Play{}); });

  EXPECT_EQ(Call(), "1");
  EXPECT_EQ(Paid(), 1);
}

TEST_F(RetriesTest, ACallThatIsForwardedToAnActorRunsOnce) {
  script_ = [&](Wallet&, Context& context) {
    EXPECT_TRUE(Status(context.Forward(till_)).ok());
    return 0;
  };

  EXPECT_EQ(Call(), "100");
  EXPECT_EQ(Call(), "UNKNOWN");
}

TEST(TransactionRetriesTest, TheCallIsMarkedBeforeATransactionThatOnlySendsLetsItsTellsGo) {
  MemoryStateCatalog catalog;
  StepSystem system({.system = {.state_store = &catalog.store()}});
  int64_t in_till = 0;
  const auto till = system.Spawn<Till>("till", &in_till).value();
  const auto locked = system.Grain<WalletApi>("a", "locked");
  const Script tells = [&](Wallet&, Context&) { return till.Tell(Pay{1}), 0; };
  const Script transacts = [&](Wallet&, Context& context) {
    auto told = Transact({locked}, [&](Transaction& tx) { return tx.Ask(locked, Play{}); });
    context.Sleep(2s).IgnoreError();
    return told;
  };
  ASSERT_THAT(system.Host<Wallet>({.kind = "locked", .transactional = true}, &tells), IsOk());
  ASSERT_THAT(system.Host<Wallet>({.keep_replies = 1h}, &transacts), IsOk());
  const HeaderScope scope({{kIdempotencyKeyHeader, "k"}});

  auto reply = system.Grain<WalletApi>("a").AskAsync(Play{});
  system.RunFor(1s);

  EXPECT_EQ(in_till, 1);
  bool is_marked = false;
  catalog.Find({"wallet", "a"}, 1s, [&](const StatusOr<StoredState>& stored) {
    is_marked = stored.ok() && stored->exists;
  });
  EXPECT_TRUE(is_marked);
  EXPECT_THAT(std::move(reply).Await(), IsOk());
}

// Runs its function as the HTTP port runs that of a route, for a request with a key.
struct Route : Actor<Protocol<int64_t(Play)>> {
  explicit Route(std::function<StatusOr<int64_t>()> its)
      : function([its = std::move(its)](Context&) { return its(); }) {}
  explicit Route(std::function<StatusOr<int64_t>(Context&)> its) : function(std::move(its)) {}
  StatusOr<int64_t> On(const Play&, Context& context) const {
    StatusOr<int64_t> result;
    quern::internal::RunWithNumberedKeys(context, "k", [&] { result = function(context); });
    return result;
  }
  std::function<StatusOr<int64_t>(Context&)> function;
};

TEST_F(RetriesTest, ARouteWithAKeyMayOnlyReadAKindWithoutReplies) {
  const auto run = [&](const std::function<StatusOr<int64_t>()>& function) {
    return system_.SpawnUnnamed<Route>(function).value().Ask(Play{});
  };
  const auto is_refused = StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("keep_replies"));
  inner_script_ = [&](Wallet&, Context&) { return wallet_.Ask(Pay{1}); };

  EXPECT_THAT(run([&] { return plain_.Ask(Get{}); }), IsOkAndHolds(0));
  EXPECT_THAT(run([&] { return plain_.Ask(Pay{1}); }), is_refused);
  EXPECT_THAT(run([&] { return plain_.Ask(Play{}); }), is_refused);
  EXPECT_THAT(run([&] { return plain_.Tell(Pay{1}), 0; }), is_refused);
  for (int i = 0; i < 2; ++i) EXPECT_THAT(run([&] { return wallet_.Tell(Pay{10}), 0; }), IsOk());

  EXPECT_EQ(Paid(), 10);
}

TEST_F(RetriesTest, ARouteWithAKeyMayOnlyReadAnActorAndMayNotPublish) {
  const auto run = [&](const std::function<StatusOr<int64_t>()>& function) {
    return system_.SpawnUnnamed<Route>(function).value().Ask(Play{});
  };
  const auto is_refused = StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("keep_replies"));
  const auto publish = [&] { return system_.topics().Publish("paid", 1).IgnoreError(), 0; };
  inner_script_ = [&](Wallet&, Context&) { return publish(); };

  EXPECT_THAT(run([&] { return till_.Ask(Look{}); }), IsOkAndHolds(0));
  EXPECT_THAT(run([&] { return till_.Ask(Pay{1}); }), is_refused);
  EXPECT_THAT(run([&] { return till_.Tell(Pay{1}), 0; }), is_refused);
  EXPECT_THAT(run([&] { return Offload([&] { return till_.Ask(Pay{1}).status(); }); }), is_refused);
  EXPECT_THAT(run(publish), is_refused);
  EXPECT_THAT(run([&] { return plain_.Ask(Play{}); }), is_refused);
  EXPECT_THAT(run([&] { return wallet_.Ask(Play{}); }), IsOk());

  EXPECT_EQ(Paid(), 0);
}

TEST_F(RetriesTest, ARouteWithAKeyBeginsNoWorkWhoseCallsWouldLackKeys) {
  struct Payer : Actor<Protocol<void(Play)>> {
    explicit Payer(const Ref<WalletApi>& wallet) { wallet.Tell(Pay{1}); }
    void On(const Play&) const {}
  };
  const auto pay = [&] { wallet_.Tell(Pay{1}); };
  const auto publish = [&] { system_.topics().Publish("paid", 1).IgnoreError(); };
  inner_script_ = [&](Wallet& self, Context&) { return self.PayLater(), 0; };
  const std::function<StatusOr<int64_t>(Context&)> functions[] = {
      [&](Context&) { return system_.SpawnUnnamed<Payer>(wallet_).IgnoreError(), 0; },
      [&](Context&) {
        return AskThen(wallet_, Get{}, 1s,
                       [&](const auto& got) {
                         if (got.ok()) pay();
                       }),
               0;
      },
      [&](Context&) { return Offload(publish).IgnoreError(), 0; },
      [&](Context& context) {
        context.PipeTo(till_, pay, [](const auto&) { return Look{}; }).IgnoreError();
        return context.Sleep(1s).IgnoreError(), 0;
      },
      [&](Context&) { return plain_.Ask(Play{}); }};

  for (const auto& function : functions) {
    EXPECT_THAT(system_.SpawnUnnamed<Route>(function).value().Ask(Play{}),
                StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("keep_replies")));
  }

  EXPECT_EQ(Paid(), 0);
}

}  // namespace quern::testing::keys::retries
