#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <limits>
#include <string>

#include "base/hybrid_clock.h"
#include "quern/gossip/limits.h"
#include "quern/gossip/member.h"
#include "quern/gossip/timing.h"
#include "quern/support/alarm.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/virtual_time.h"
#include "swim/suspicions.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using absl::StatusCode;
using ::testing::AllOf;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::StatusIs;

TEST(MetadataTest, KeepsTheKindOfEachValue) {
  Metadata metadata;
  ASSERT_THAT(metadata.Set("text", "7"), IsOk());
  ASSERT_THAT(metadata.Set("number", 300), IsOk());
  ASSERT_THAT(metadata.Set("flag", true), IsOk());
  ASSERT_THAT(metadata.Set("real", 0.5F), IsOk());

  EXPECT_EQ(metadata.Get<std::string>("text"), "7");
  EXPECT_EQ(metadata.Get<int>("text"), std::nullopt);
  EXPECT_EQ(metadata.Get<uint32_t>("number"), 300U);
  EXPECT_EQ(metadata.Get<uint8_t>("number"), std::nullopt);
  EXPECT_EQ(metadata.Get<bool>("flag"), true);
  EXPECT_EQ(metadata.Get<double>("real"), 0.5);
}

TEST(MetadataTest, ConvertsLeniently) {
  for (const MetadataValue& value :
       {MetadataValue("true"), MetadataValue(" TRUE\r\n"), MetadataValue("1"), MetadataValue(1)}) {
    EXPECT_TRUE(value.AsBool()) << value.AsText();
  }
  EXPECT_FALSE(MetadataValue("false").AsBool());
  EXPECT_FALSE(MetadataValue("nan").AsBool());
  EXPECT_EQ(MetadataValue("123.45").AsInt(), 123);
  EXPECT_EQ(MetadataValue(-5).AsUint(), 0U);
  EXPECT_EQ(MetadataValue("18446744073709551615").AsUint(), UINT64_MAX);
  EXPECT_EQ(MetadataValue(1e300).AsInt(), INT64_MAX);
  EXPECT_EQ(MetadataValue(std::numeric_limits<double>::quiet_NaN()).AsInt(), 0);
  EXPECT_EQ(MetadataValue(0.1).AsText(), "0.1");
  EXPECT_EQ(MetadataValue(WallTime(86400s + 500ms)).AsText(), "1970-01-02T00:00:00.5Z");
  EXPECT_EQ(MetadataValue("1970-01-02T01:00:00+01:00").AsTime(), WallTime(86400s));
}

TEST(MetadataTest, AMissingKeyIsEmptyOrZero) {
  const Metadata metadata;

  EXPECT_EQ(metadata.Get<int>("none"), std::nullopt);
  EXPECT_EQ(metadata.AsText("none"), "");
  EXPECT_EQ(metadata.AsInt("none"), 0);
  EXPECT_FALSE(metadata.AsBool("none"));
  EXPECT_EQ(metadata.AsTime("none"), WallTime());
}

TEST(MetadataTest, VersionsEachKeyAndLeavesCopiesAlone) {
  Metadata metadata;
  ASSERT_THAT(metadata.Set("b", 1, /*stamp=*/10), IsOk());
  const Metadata copy = metadata;

  ASSERT_THAT(metadata.Set("a", 2, /*stamp=*/5), IsOk());
  ASSERT_THAT(metadata.Set("b", 1, /*stamp=*/20), IsOk());

  EXPECT_THAT(std::vector(metadata.entries().begin(), metadata.entries().end()),
              ::testing::ElementsAre(Metadata::Entry{"a", 2, 11}, Metadata::Entry{"b", 1, 10}));
  EXPECT_EQ(copy.size(), 1U);
}

TEST(MetadataTest, RefusesMoreThanTheLimitWithSizeAndLimit) {
  Metadata metadata;
  const size_t room = limits::kMetadataBytesMax - limits::kMetadataEntryBytes - 1;
  ASSERT_THAT(metadata.Set("k", std::string(room, 'x')), IsOk());

  const Status refused = metadata.Set("k", std::string(room + 1, 'x'));

  EXPECT_THAT(refused, StatusIs(StatusCode::kResourceExhausted));
  EXPECT_THAT(refused.ToString(), AllOf(HasSubstr("65537"), HasSubstr("65536")));
  EXPECT_EQ(metadata.bytes(), limits::kMetadataBytesMax);
  EXPECT_TRUE(metadata.Erase("k"));
  EXPECT_EQ(metadata.bytes(), 0U);
  EXPECT_THAT(metadata.Set("", 1), StatusIs(StatusCode::kInvalidArgument));
  EXPECT_THAT(metadata.Set(std::string(256, 'k'), 1), StatusIs(StatusCode::kInvalidArgument));
}

TEST(MemberIdTest, ParsesUuidsAndPlainDigits) {
  const std::string uuid = "0123abcd-4567-89ef-0123-456789abcdef";

  EXPECT_EQ(MemberId::Parse(uuid)->ToString(), uuid);
  EXPECT_EQ(MemberId::Parse(" 0123ABCD456789EF0123456789ABCDEF\r\n")->ToString(), uuid);
  EXPECT_THAT(MemberId::Parse("web-1"), StatusIs(StatusCode::kInvalidArgument));
  EXPECT_THAT(MemberId::Parse(std::string(32, '0')), StatusIs(StatusCode::kInvalidArgument));
}

TEST(TimingTest, ProfilesAreValidAndFoundByName) {
  for (const char* name : {"local", "LAN", " Wan\n"}) {
    EXPECT_THAT(Timing::Profile(name)->Validate(), IsOk()) << name;
  }
  EXPECT_EQ(*Timing::Profile("wan"), Timing::Wan());
  EXPECT_THAT(Timing::Profile("fast").status().ToString(), HasSubstr("local, lan or wan"));
}

TEST(TimingTest, ValidateNamesTheValue) {
  EXPECT_THAT(Timing{.probe_interval = 0s}.Validate().ToString(), HasSubstr("probe_interval"));
  EXPECT_THAT(Timing{.probe_timeout = 1s}.Validate().ToString(), HasSubstr("probe_timeout"));
  EXPECT_THAT(Timing{.gossip_fanout = 0}.Validate().ToString(), HasSubstr("gossip_fanout"));
  EXPECT_THAT(Timing{.failed_retention = Duration::max()}.Validate(), IsOk());
}

struct SetClock : Clock {
  Time Now() const override { return {}; }
  WallTime WallNow() const override { return wall; }
  WallTime wall{1000s};
};

TEST(HybridClockTest, RisesWhileTheWallClockStandsOrStepsBack) {
  SetClock clock;
  HybridClock stamps(clock);
  uint64_t last = stamps.Next();

  for (int i = 0; i < 5000; ++i) {
    if (i == 2500) clock.wall -= 100s;
    const uint64_t stamp = stamps.Next();
    ASSERT_GT(stamp, std::exchange(last, stamp));
  }
}

TEST(HybridClockTest, FollowsOthersUnlessTheyAreFarAhead) {
  SetClock clock;
  HybridClock stamps(clock);
  const uint64_t ahead = stamps.Next() + Duration(1min).count();

  EXPECT_TRUE(stamps.Observe(ahead));
  EXPECT_FALSE(stamps.Observe(ahead + limits::kClockLeadMax.count()));
  EXPECT_EQ(stamps.Next(), ahead + 1);
}

TEST(SuspicionsTest, ConfirmationsShortenTheTimeout) {
  const auto milliseconds = [](size_t members, size_t confirmations, const Timing& timing = {}) {
    return SuspicionTimeout(timing, members, confirmations) / 1ms;
  };

  EXPECT_EQ(milliseconds(100, 0), 24000);
  EXPECT_EQ(milliseconds(100, 1), 11381);
  EXPECT_EQ(milliseconds(100, 2), 4000);
  EXPECT_EQ(milliseconds(100, 9), 4000);
  EXPECT_EQ(milliseconds(3, 1), 2000);
  EXPECT_EQ(milliseconds(2, 0), 2000);
  EXPECT_EQ(milliseconds(100, 0, {.lifeguard = false}), 4000);
}

TEST(AlarmTest, EndsWithItsOwnerAlsoIfItBecameDueDuringAPause) {
  testing::VirtualTime time;
  const auto executor = time.NewExecutor();
  bool rang = false;
  {
    support::Alarm alarm(*executor, [&] { rang = true; });
    alarm.Set(Duration(1));
    executor->Freeze();
    time.RunFor(Duration(2));
    executor->Thaw();
  }

  time.RunFor(Duration(2));

  EXPECT_FALSE(rang);
  EXPECT_FALSE(time.Step());
}

}  // namespace
}  // namespace quern::gossip
