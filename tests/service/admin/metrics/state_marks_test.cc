#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "json/state_json.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::admin {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

TEST(StateMarksTest, TheMarksOfTheRuntimeBecomeNumbers) {
  StoredState stored{.id = {"order", "a"}, .exists = true, .snapshot = {"text", 1, {{"bank", 7}}}};
  stored.snapshot.marks.insert({{"quern.events.last", 12},
                                {"quern.events.deleted", 4},
                                {"quern.events.replay", 3},
                                {"quern.replies,first,second,", 1}});

  const v1::StateResponse shown = ShowState(stored).value();

  ASSERT_EQ(shown.marks_total(), 1);
  EXPECT_EQ(shown.marks(0).source(), "bank");
  EXPECT_EQ(shown.events(), 8);
  EXPECT_EQ(shown.last_event(), 12);
  EXPECT_EQ(shown.stored_replies(), 2);
  EXPECT_THAT(shown.notes(), Contains(HasSubstr("It lacks the last 3 events")));
}

TEST(StateMarksTest, ARecordWithOnlyEventsIsShownWithoutAValue) {
  StoredState stored{.id = {"order", "a"}, .exists = true, .snapshot = internal::EncodeRecord({})};
  EXPECT_TRUE(absl::IsNotFound(ShowState(stored).status()));

  stored.snapshot.marks.emplace("quern.events.last", 2);

  EXPECT_EQ(ShowState(stored).value().form(), "none");
}

TEST(StateMarksTest, RowsAreCounted) {
  const internal::RecordContent record{
      .parts = {{"map.shelves", {.count = 7, .has_rows = true}},
                {"outbox", {.head = "40", .count = 41, .has_rows = true}},
                {"replies", {.count = 900, .has_rows = true}}}};

  const v1::StateResponse shown =
      ShowState({.id = {"order", "a"}, .exists = true, .snapshot = internal::EncodeRecord(record)})
          .value();

  EXPECT_EQ(shown.outbox_messages(), 40);
  EXPECT_EQ(shown.stored_replies(), 900);
  EXPECT_THAT(shown.notes(), Contains("The StoredMap \"shelves\" has 7 entries."));
}

TEST(StateMarksTest, EntriesOfAMapAreShown) {
  const internal::RecordContent record{
      .parts = {{"map.names", {.count = 1, .recent = {{"a\n", {"Ann"}}}}}}};

  const v1::StateResponse shown =
      ShowState({.id = {"order", "a"}, .exists = true, .snapshot = internal::EncodeRecord(record)})
          .value();

  EXPECT_THAT(shown.notes(), Contains(R"(  "a\n": "Ann")"));
  EXPECT_THAT(shown.notes(), Contains(HasSubstr("take 5 bytes")));
}

}  // namespace
}  // namespace quern::admin
