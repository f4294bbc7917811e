// The state machines behind schedules and outboxes, and their formats.

#include <chrono>
#include <set>

#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "outbox/lanes.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "schedule/page_store.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using ::testing::SizeIs;
using testing::StatusIs;

constexpr WallTime kWall{1'893'456'000s};
constexpr Moment kNow{kWall, Time(1s)};

Moment Later(Duration by) { return {kNow.wall + by, kNow.steady + by}; }
Definition Defined(const When& when) { return {.timing = when.timing(), .timeout = 1}; }

TEST(RecurrenceTest, TheLatestTickIsTheOneThatCountingFinds) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  for (const When& when :
       {When::Cron("*/7 */5 2,3 * * *", "Europe/Berlin"), When::Every(777s),
        When::Cron("0 0 0 29 2 *"), When::Cron("0 30 2 * * *", "Europe/Berlin")}) {
    const Recurrence rule = Recurrence::Of(when.timing()).value();
    for (int i = 0; i < 50; ++i) {
      const WallTime first = rule.First(kWall + random->Below(365 * 24) * 1h, {});
      const WallTime now = first + random->Below(100 * 3'600'000) * 1ms;
      WallTime counted = first;
      while (rule.FirstAfter(counted, counted) <= now) counted = rule.FirstAfter(counted, counted);

      ASSERT_EQ(rule.Latest(first, now), counted) << when.ToString();
    }
  }
}

TEST(RecurrenceTest, DecadesOfMissedTicksAreNotCounted) {
  const Recurrence rule = Recurrence::Of(When::Cron("* * * * * *").timing()).value();

  EXPECT_EQ(rule.Latest(kWall, kWall + 24h * 36500 + 1ms), kWall + 24h * 36500);
}

std::vector<uint64_t> TakeAll(DueQueue& queue, Moment now) {
  std::vector<uint64_t> taken;
  while (const auto one = queue.Take(now)) taken.push_back(*one);
  return taken;
}

TEST(DueQueueTest, ABurstIsPacedAndSlowTicksGiveUpTheirPlaces) {
  DueQueue queue;
  for (uint64_t i = 0; i < 200; ++i) queue.Add(i, /*receiver=*/i, kWall);

  EXPECT_THAT(TakeAll(queue, kNow), SizeIs(kTicksPerShardMax));
  queue.Finish(0);
  EXPECT_THAT(TakeAll(queue, kNow), SizeIs(1));
  EXPECT_EQ(queue.NextEvent(kNow), Later(kTickSlowAfter).steady);
  EXPECT_THAT(TakeAll(queue, Later(kTickSlowAfter)), SizeIs(kTicksPerShardMax));
}

TEST(DueQueueTest, OneReceiverCannotTakeAllPlaces) {
  DueQueue queue;
  for (uint64_t i = 0; i < 1000; ++i) queue.Add(i, /*receiver=*/1, kWall - 1s);
  queue.Add(1000, /*receiver=*/2, kWall);

  EXPECT_THAT(TakeAll(queue, kNow), ::testing::ElementsAre(0, 1, 2, 3, 4, 5, 6, 7, 1000));
  EXPECT_EQ(queue.NextEvent(kNow), kNever);
  queue.Finish(3);
  queue.Remove(8);
  EXPECT_THAT(TakeAll(queue, kNow), ::testing::ElementsAre(9));
}

size_t BytesOfChanges(ScheduleTable& table) {
  size_t bytes = 0;
  for (const auto& [number, page] : table.TakeChanges()) bytes += EncodePage(page).data.size();
  table.OnStored(kNow.steady);
  return bytes;
}

TEST(ScheduleTableTest, AChangeWritesOnePageHoweverManySchedulesThereAre) {
  ScheduleTable table;
  const auto set = [&](size_t i) {
    return table.Set({"cart", std::to_string(1'000'000 + i), "expire"}, Defined(When::After(1h)),
                     kWall);
  };
  std::set<size_t> sizes;
  for (const size_t total : {size_t{1024}, size_t{10'240}, kSchedulesPerShardMax}) {
    while (table.size() < total) ASSERT_THAT(set(table.size()), IsOk());
    BytesOfChanges(table);

    ASSERT_THAT(set(total / 2), IsOk());
    sizes.insert(BytesOfChanges(table));
  }

  EXPECT_THAT(sizes, ::testing::ElementsAre(::testing::Lt(4200)));
  EXPECT_THAT(set(table.size()), StatusIs(Code::kResourceExhausted, HasSubstr("131072")));
}

TEST(ScheduleTableTest, NoTickIsSentBeforeItsChangeIsStored) {
  ScheduleTable table;
  ASSERT_THAT(table.Set({"k", "a", "x"}, Defined(When::Every(1s, kWall)), kWall), IsOk());
  EXPECT_FALSE(table.Next(kNow).has_value());
  BytesOfChanges(table);

  table.OnAnswer(table.Next(kNow).value().number, true, kNow.steady);

  EXPECT_FALSE(table.Next(Later(1s)).has_value());
  BytesOfChanges(table);
  EXPECT_TRUE(table.Next(Later(1s)).has_value());
}

TEST(ScheduleTableTest, APauseDuringATickNeitherRepeatsNorOvertakesIt) {
  ScheduleTable table;
  const ScheduleId id{"k", "a", "x"};
  ASSERT_THAT(table.Set(id, Defined(When::At(kWall)), kWall), IsOk());
  BytesOfChanges(table);
  const uint64_t number = table.Next(kNow).value().number;

  ASSERT_THAT(table.SetPaused(id, true, kWall), IsOk());
  ASSERT_THAT(table.SetPaused(id, false, kWall), IsOk());
  BytesOfChanges(table);

  EXPECT_FALSE(table.Next(kNow).has_value());
  table.OnAnswer(number, true, kNow.steady);
  EXPECT_EQ(table.size(), 0);
}

TEST(ScheduleTableTest, ATimeThatIsSetAgainDuringItsTickTicksAgainAfterAPause) {
  ScheduleTable table;
  const auto set = [&] { return table.Set({"k", "a", "x"}, Defined(When::At(kWall)), kWall); };
  ASSERT_THAT(set(), IsOk());
  BytesOfChanges(table);
  const uint64_t number = table.Next(kNow).value().number;

  ASSERT_THAT(set(), IsOk());
  table.OnAnswer(number, true, kNow.steady);

  EXPECT_FALSE(table.Next(kNow).has_value());
  table.OnAnswer(table.Next(Later(kTickRetryMin)).value().number, true, kNow.steady);
  EXPECT_EQ(table.size(), 0);
}

TEST(ScheduleTableTest, ALateAnswerDoesNotEndAWakeUpEntryThatWasSetAgain) {
  ScheduleTable table;
  ASSERT_THAT(table.Set({"k", "a"}, {}, kWall), IsOk());
  BytesOfChanges(table);
  const uint64_t first = table.Next(Later(kOutboxWakeEvery)).value().number;

  ASSERT_THAT(table.Set({"k", "a"}, {}, kWall), IsOk());
  table.OnAnswer(first, true, kNow.steady);

  ASSERT_EQ(table.size(), 1);
  BytesOfChanges(table);
  table.OnAnswer(table.Next(Later(kOutboxWakeEvery)).value().number, true, kNow.steady);
  EXPECT_EQ(table.size(), 0);
}

TEST(ScheduleTableTest, AScheduleThatThisNodeCannotCalculateIsKeptAndSaysWhy) {
  ScheduleTable table;
  const Entry foreign{{"k", "a", "x"}, Defined(When::Cron("* * * * * *", "Mars/Olympus")), 1};

  ASSERT_THAT(table.Load({{foreign, foreign}}, kWall), IsOk());

  EXPECT_THAT(table.TakeChanges().at(0).entries, SizeIs(1));
  table.OnStored(kNow.steady);
  EXPECT_FALSE(table.Next(kNow).has_value());
  EXPECT_THAT(table.List({}, false, 9).at(0).last_error.ToString(), HasSubstr("Mars/Olympus"));
}

TEST(ScheduleTableTest, AScheduleCountsAsStalledUntilItIsReplacedOrCancelled) {
  ScheduleTable table;
  const Definition foreign = Defined(When::Cron("* * * * * *", "Mars/Olympus"));
  const Entry x{{"k", "a", "x"}, foreign, 1};
  const Entry y{{"k", "a", "y"}, foreign, 1};
  ASSERT_THAT(table.Load({{x, y}}, kWall), IsOk());
  EXPECT_EQ(table.stalled(), 2);

  ASSERT_THAT(table.Set(x.id, Defined(When::Every(1h)), kWall), IsOk());
  EXPECT_EQ(table.FirstStalled().value().entry.id.name, "y");
  table.Cancel(y.id);
  EXPECT_EQ(table.stalled(), 0);
}

TEST(ScheduleTableTest, AZoneFromAFileIsRefusedUnlessItIsAlreadyStored) {
  ScheduleTable table;
  const auto in = [](const char* zone) { return Defined(When::Cron("0 0 3 * * *", zone)); };

  for (const char* zone : {"/etc/localtime", "./localtime", "Etc/../localtime", "file:UTC"}) {
    EXPECT_THAT(table.Set({"k", "a", "x"}, in(zone), kWall),
                StatusIs(Code::kInvalidArgument, HasSubstr("may differ between nodes")));
  }
  const Entry stored{{"k", "a", "x"}, in("./UTC"), 1};
  ASSERT_THAT(table.Load({{stored}}, kWall), IsOk());
  EXPECT_EQ(table.stalled(), 0);
}

const Page kPage{{{{"k", "a", "x"},
                   {{Timing::kEveryFrom, 200'000'000, 2, "c", "z"}, "d", MissedTicks::kSkip, 3},
                   4,
                   true},
                  {{"k", "a", "y"}, Defined(When::Cron("0 * * * * *")), 5, false}},
                 6};
const outbox::LanesRecord kLanes{2, 9, {{{"k", "a", "t"}, {3, 4, {"m", "n"}}}}};

template <typename T>
std::string BytesOf(const T& value) {
  std::string bytes;
  Codec<T>::Encode(value, &bytes);
  return bytes;
}

TEST(ScheduleFormatTest, StoredAndSentBytesDoNotChange) {
  const auto hex = [](const auto& value) { return absl::BytesToHexString(BytesOf(value)); };
  const ScheduleTick tick{"x", WallTime(2s), "d", WallTime(1s)};
  Marks marks;
  ASSERT_THAT(tick.ApplyOnce(marks, [] {}), IsOk());

  EXPECT_EQ(hex(kPage),
            "0a290a090a016b1201611a017812180a0f0804108084af5f18022201632a017a12016418022003180420"
            "010a310a090a016b1201611a017912200a18080510001800220b30202a202a202a202a202a2a03555443"
            "120018002001180520001006");
  EXPECT_EQ(hex(internal::EncodeRecord({.value = {true, 1, "v"}, .outbox = BytesOf(kLanes)}).data),
            "0a07080110011a0176121d080210091a170a090a016b1201611a0174120a080310041a016d1a016e");
  EXPECT_EQ(hex(tick), "0a0178120208021a016422020801");
  EXPECT_EQ(hex(marks), "080110001a098ba19f86c5a1cc8748220580a8d6b907");
  EXPECT_EQ(Codec<ScheduleTick>::kName, "quern.ScheduleTick");
}

TEST(ScheduleFormatTest, DamagedRecordsAreRefusedOrRunSafely) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  const auto damaged = [&](std::string bytes) {
    for (uint64_t left = 1 + random->Below(3); left > 0; --left) {
      bytes[random->Below(bytes.size())] = static_cast<char>(random->Next());
    }
    return bytes;
  };
  for (int i = 0; i < 20'000; ++i) {
    ScheduleTable table;
    StatusOr<Page> page = DecodePage({damaged(BytesOf(kPage)), 1, {}});
    if (page.ok() && table.Load(*std::move(page), kWall).ok()) {
      table.SetPaused({"k", "a", "x"}, false, kWall).IgnoreError();
      BytesOfChanges(table);
      while (const auto sent = table.Next(kNow)) table.OnAnswer(sent->number, true, kNow.steady);
    }
    outbox::Lanes lanes(1);
    outbox::LanesRecord record;
    if (Codec<outbox::LanesRecord>::Decode(damaged(BytesOf(kLanes)), &record).ok() &&
        lanes.Load(record).ok()) {
      for (const auto& send : lanes.Next(kNow.steady)) {
        lanes.OnAnswer(send.to, send.lane, Confirmation{.mark = 5}, kNow.steady);
      }
    }
  }
}

using outbox::Lanes;
using outbox::Outgoing;

void PushAndWrite(Lanes& lanes, std::vector<Outgoing> messages) {
  lanes.Push(std::move(messages), WallTime());
  lanes.BeginWrite();
  lanes.OnWritten();
}

TEST(LanesTest, AMessageIsSentOnlyAfterItsWrite) {
  Lanes lanes(1);
  lanes.Push({{{"k", "a", "t"}, "m"}}, kWall);
  lanes.BeginWrite();
  EXPECT_THAT(lanes.Next(kNow.steady), IsEmpty());

  lanes.OnWritten();

  EXPECT_THAT(lanes.Next(kNow.steady), SizeIs(1));
}

TEST(LanesTest, ALaterLaneContinuesTheStreamWithHigherNumbers) {
  Lanes lanes(1);
  PushAndWrite(lanes, {{{"k", "a", "t"}, "m"}, {{"k", "a", "t"}, "n"}});
  const Lanes::Send first = lanes.Next(kNow.steady).at(0);
  lanes.OnAnswer(first.to, first.lane, Confirmation{.mark = 2}, kNow.steady);
  ASSERT_TRUE(lanes.empty());

  Lanes next(2);
  ASSERT_THAT(next.Load(lanes.BeginWrite()), IsOk());
  PushAndWrite(next, {{{"k", "a", "t"}, "o"}, {{"k", "a", "u"}, "p"}});

  const std::vector<Lanes::Send> sends = next.Next(kNow.steady);
  EXPECT_EQ(sends.at(0).parcel.stream, first.parcel.stream);
  EXPECT_EQ(sends.at(0).parcel.first, 3);
  EXPECT_NE(sends.at(1).parcel.stream, first.parcel.stream);
}

TEST(LanesTest, TheRecordOfAFullOutboxStaysWithinItsBound) {
  for (const size_t size : {0, 700}) {
    Lanes lanes(~uint64_t{0});
    Status fits;
    for (int i = 0; fits.ok(); ++i) {
      std::vector<Outgoing> one = {{{"k", std::to_string(i), "t"}, std::string(size, 'm')}};
      fits = lanes.Fits(one);
      if (fits.ok()) lanes.Push(std::move(one), kWall);
    }

    EXPECT_THAT(fits,
                StatusIs(Code::kResourceExhausted, HasSubstr(size == 0 ? "receivers" : "bytes")));
    EXPECT_LE(BytesOf(lanes.BeginWrite()).size(), kDurableWindowBytesMax);
  }
}

}  // namespace
}  // namespace quern::schedule
