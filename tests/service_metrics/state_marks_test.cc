#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grain/stored_replies.h"
#include "json/state_json.h"
#include "quern/runtime/internal/record_marks.h"

namespace quern::admin {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

TEST(StateMarksTest, TheMarksOfTheRuntimeBecomeNumbers) {
  StoredState stored{.id = {"order", "a"}, .exists = true, .snapshot = {"text", 1, {{"bank", 7}}}};
  stored.snapshot.marks.emplace(internal::kLastEventMark, 12);
  stored.snapshot.marks.emplace(internal::kDeletedEventsMark, 4);
  stored.snapshot.marks.emplace(internal::kReplayMark, 3);
  internal::StoredReplies replies;
  for (const char* key : {"a,b", "c"})
    replies.Begin(nullptr, {.id = internal::StoredReplies::IdOf("", "Pay", key), .expires = {}});
  replies.AddTo(stored.snapshot);

  const v1::StateResponse shown = ShowState(stored).value();

  ASSERT_EQ(shown.marks_total(), 1);
  EXPECT_EQ(shown.marks(0).source(), "bank");
  EXPECT_EQ(shown.events(), 8);
  EXPECT_EQ(shown.last_event(), 12);
  EXPECT_EQ(shown.stored_replies(), 2);
  EXPECT_THAT(shown.notes(), Contains(HasSubstr("It lacks the last 3 events")));
}

TEST(StateMarksTest, ARecordWithOnlyEventsIsShownWithoutAValue) {
  StoredState stored{.id = {"order", "a"}, .exists = true, .snapshot = {}};
  internal::MarkAsCleared(stored.snapshot);
  EXPECT_TRUE(absl::IsNotFound(ShowState(stored).status()));

  stored.snapshot.marks.emplace(internal::kLastEventMark, 2);

  EXPECT_EQ(ShowState(stored).value().form(), "none");
}

}  // namespace
}  // namespace quern::admin
