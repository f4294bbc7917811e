// The error that a caller gets after a handler has done a part of its work.

#include "quern/locks.h"
#include "quern/testing/test_cluster.h"
#include "rig.h"

namespace quern::testing::keys {

using EffectsTest = Rig;

TEST_F(EffectsTest, AnOkStatusInPlaceOfTheReplyFailsOnlyItsCall) {
  script_ = [](Wallet& self, Context&) { return self.paid.Save(); };

  EXPECT_THAT(order_.Ask(Play{}),
              StatusIs(absl::StatusCode::kInternal, ::testing::HasSubstr("SaveThen")));
  EXPECT_EQ(Show(order_.Ask(Pay{1})), "1");
}

struct Bystander : Actor<Protocol<void(Get)>> {
  void On(const Get&) const {}
};

StatusOr<int64_t> RefuseCall(Wallet& /*self*/, Context& /*context*/) {
  return absl::UnavailableError("closed");
}

TEST_F(EffectsTest, ASpawnIsAnEffect) {
  inner_script_ = RefuseCall;
  script_ = [&](Wallet&, Context& context) {
    EXPECT_THAT(context.system().SpawnUnnamed<Bystander>(), IsOk());
    return plain_.Ask(Play{});
  };

  EXPECT_EQ(Call(""), "DEADLINE_EXCEEDED");
}

TEST_F(EffectsTest, ADeferredHasTheEffectsOfTheTurnThatAnswersIt) {
  inner_script_ = RefuseCall;
  for (const bool saves : {false, true}) {
    script_ = [&](Wallet& self, Context&) {
      if (saves) self.paid.Save().IgnoreError();
      self.later.Answer(plain_.Ask(Play{}));
      return 0;
    };
    auto later = order_.AskAsync(Later{});

    order_.Tell(Play{});

    EXPECT_EQ(Show(std::move(later).Await()), saves ? "DEADLINE_EXCEEDED" : "UNAVAILABLE");
  }
}

TEST(ClusterEffectsTest, AGrantedLockIsAnEffect) {
  const Script refuse = RefuseCall;
  const Script script = [](Wallet&, Context& context) {
    const auto guard = ClusterLock(context.system(), "till").Acquire();
    EXPECT_THAT(guard, IsOk());
    return context.Grain<WalletApi>("a", "plain").Ask(Play{});
  };
  TestCluster cluster(
      {.nodes = 1,
       .kinds = {KindOf<Wallet>({}, &script), KindOf<Wallet>({.kind = "plain"}, &refuse)}});

  EXPECT_EQ(Show(cluster.system(0).Grain<WalletApi>("a").Ask(Play{})), "DEADLINE_EXCEEDED");
}

}  // namespace quern::testing::keys
