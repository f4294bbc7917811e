// A kind can demand idempotency keys for some of its messages.

#include "quern/delivery.h"
#include "quern/schedules.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"
#include "rig.h"

namespace quern::testing::keys {

using RequiredKeysTest = Rig;

TEST_F(RequiredKeysTest, ANamedMessageRunsOnlyWithAChosenOrDerivedKey) {
  ASSERT_THAT(system_.Host<Wallet>({.kind = "strict", .keep_replies = 1h, .require_keys = {"Pay"}},
                                   &script_),
              IsOk());
  const auto strict = system_.Grain<WalletApi>("a", "strict");
  script_ = [&](Wallet&, Context&) { return strict.Ask(Pay{10}); };

  strict.Tell(Pay{1});
  EXPECT_EQ(Show(strict.Ask(Pay{1})), "INVALID_ARGUMENT");
  EXPECT_EQ(Call(""), "INVALID_ARGUMENT");

  EXPECT_EQ(Show(strict.Ask(Get{})), "0");
  EXPECT_EQ(Show(AskWithKey(strict, "k", Pay{1})), "1");
  EXPECT_EQ(Call(), "11");
}

TEST_F(RequiredKeysTest, ADemandThatCannotHoldIsRefused) {
  const auto host = [&](Duration kept, const char* name) {
    return system_
        .Host<Wallet>({.kind = "strict", .keep_replies = kept, .require_keys = {name}}, &script_)
        .ToString();
  };

  EXPECT_THAT(host(0s, "Pay"), ::testing::HasSubstr("keep_replies"));
  EXPECT_THAT(host(1h, "Pya"), ::testing::HasSubstr("no such message"));
  EXPECT_THAT(host(1h, "Later"), ::testing::HasSubstr("Deferred"));
}

TEST_F(RequiredKeysTest, TheErrorSaysWhereAKeyEnds) {
  ASSERT_THAT(system_.Host<Wallet>({.kind = "strict", .keep_replies = 1h, .require_keys = {"Pay"}},
                                   &script_),
              IsOk());
  inner_script_ = [&](Wallet&, Context&) {
    return system_.Grain<WalletApi>("a", "strict").Ask(Pay{1});
  };
  script_ = [&](Wallet&, Context&) { return plain_.Ask(Play{}); };
  EXPECT_THAT(AskWithKey(order_, "k", Play{}).status().ToString(),
              ::testing::ContainsRegex("plain/a.*keep_replies"));

  script_ = [&](Wallet&, Context&) { return wallet_.Ask(Play{}); };

  EXPECT_EQ(Call("another"), "1");
}

struct TickedApi : Protocol<void(ScheduleTick), Confirmation(Batch<Pay>)> {
  static constexpr std::string_view kKind = "ticked";
};
struct Ticked : Grain<TickedApi> {
  void On(const ScheduleTick&) {}
  Confirmation On(const Batch<Pay>&) { return {}; }
};

TEST_F(RequiredKeysTest, ADemandForTicksOrBatchesIsRefused) {
  for (const char* name : {"ScheduleTick", "Pay"}) {
    EXPECT_THAT(system_.Host<Ticked>({.keep_replies = 1h, .require_keys = {name}}).ToString(),
                ::testing::HasSubstr("Marks"));
  }
}

TEST(ClusterRequiredKeysTest, AFeedNeedsNoKey) {
  const Script script;
  TestCluster cluster(
      {.nodes = 2,
       .kinds = {KindOf<Wallet>({.keep_replies = 1h, .require_keys = {"Pay"}}, &script)}});
  const auto wallet = cluster.system(0).Grain<WalletApi>("a");

  for (int node = 0; node < 2; ++node) {
    System& system = cluster.system(node);
    const std::string topic = "pay" + std::to_string(node);
    ASSERT_THAT(system.topics().Subscribe<Pay>(topic, system.Grain<WalletApi>("a")), IsOk());
    for (int i = 0; i < 3; ++i) ASSERT_THAT(system.topics().Publish(topic, Pay{1}), IsOk());
  }
  cluster.RunFor(5s);

  EXPECT_EQ(Show(wallet.Ask(Pay{1})), "INVALID_ARGUMENT");
  EXPECT_EQ(Show(wallet.Ask(Get{})), "6");
}

}  // namespace quern::testing::keys
