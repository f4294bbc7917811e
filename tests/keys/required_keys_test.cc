// A kind can demand idempotency keys for some of its messages.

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

}  // namespace quern::testing::keys
