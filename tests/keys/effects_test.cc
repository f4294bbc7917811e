// The error that a caller gets after a handler has done a part of its work.

#include "rig.h"

namespace quern::testing::keys {

using EffectsTest = Rig;

TEST_F(EffectsTest, AnOkStatusInPlaceOfTheReplyFailsOnlyItsCall) {
  script_ = [](Wallet& self, Context&) { return self.paid.Save(); };

  EXPECT_THAT(order_.Ask(Play{}),
              StatusIs(absl::StatusCode::kInternal, ::testing::HasSubstr("SaveThen")));
  EXPECT_EQ(Show(order_.Ask(Pay{1})), "1");
}

}  // namespace quern::testing::keys
