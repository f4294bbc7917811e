// A shard on a store with rows keeps only the pages in memory that it needs.

#include <vector>

#include <absl/strings/escaping.h>

#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/random.h"
#include "quern/runtime/state_transfer.h"
#include "schedule/page_store.h"
#include "schedule/schedule_table.h"
#include "schedule/shard_protocol.h"
#include "with_rows.h"

namespace quern::schedule_test::paging {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;

constexpr int kPages = 6;
constexpr int kPerPage = kSchedulesPerPage;
constexpr int kReminders = kPages * kPerPage;

// All reminders belong to one diary, so the nth one is in the page n / kPerPage of its shard.
class PagerTest : public WithRows {
 protected:
  PagerTest() { Begin(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  void Begin(bool has_rows = true) {
    StartOnANewStore(has_rows);
    Fill();
    store().claimed.clear();
  }
  void Fill() {
    for (int i = 0; i < kReminders; ++i) ASSERT_THAT(Set(i, 1h + i / kPerPage * 20min), IsOk());
    system_->RunFor(2min);
  }

  Ref<DiaryApi> diary() { return system_->Grain<DiaryApi>("d"); }
  Ref<schedule::ShardApi> shard() { return system_->Grain<schedule::ShardApi>(shard_); }
  Status Set(int number, Duration due) {
    return SetSchedule(diary(), std::to_string(number), When::At(kStart + due));
  }
  GrainId PageId(int page) { return {schedule::kPageKind, shard_ + "." + std::to_string(page)}; }

  std::vector<int> TakeLoadedPages() {
    std::vector<int> pages;
    for (int page = 0; page <= kPages; ++page) {
      if (store().claimed.erase(PageId(page)) != 0) pages.push_back(page);
    }
    return pages;
  }

  std::map<std::string, WallTime> All() {
    std::map<std::string, WallTime> all;
    const auto add = [&](const ScheduleInfo& info) {
      return all.emplace(info.name, info.next).second;
    };
    EXPECT_THAT(ForEachSchedule(*system_, add), IsOk());
    return all;
  }

  const std::string shard_ = std::to_string(schedule::ShardNumberOf({"diary", "d"}));
};

TEST_F(PagerTest, AStartLoadsOnlyTheFirstPageAndOthersWhenTheyAreNearlyDue) {
  Start();
  system_->RunFor(75min);
  EXPECT_THAT(TakeLoadedPages(), ElementsAre(0));
  EXPECT_EQ(Metric(metric_names::kSchedules), kReminders - kPerPage);

  system_->RunFor(5min + 1s);
  EXPECT_THAT(TakeLoadedPages(), ElementsAre(1));
  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 2 * kPerPage);

  SetWall(kStart + 24h);
  system_->RunFor(6s);
  EXPECT_THAT(diary().Ask(GetDues{}), IsOkAndHolds(SizeIs(kReminders)));
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
}

TEST_F(PagerTest, AChangeLoadsOnlyItsPageWhichStaysWhileItIsUsed) {
  EXPECT_THAT(Set(100, 30min), IsOk());
  EXPECT_THAT(CancelSchedule(diary(), "200"), IsOk());
  EXPECT_THAT(PauseSchedule(diary(), "300"), IsOk());
  EXPECT_THAT(PauseSchedule(diary(), "none"), StatusIs(absl::StatusCode::kNotFound));
  EXPECT_EQ(Metric(metric_names::kSchedules), kReminders - 1);
  system_->RunFor(2min);
  TakeLoadedPages();

  for (int i = 0; i < 5; ++i) {
    EXPECT_THAT(Set(101, 31min + i * 1s), IsOk());
    EXPECT_THAT(TakeLoadedPages(), SizeIs(i == 0 ? 1 : 0));
    system_->RunFor(50s);
  }

  system_->RunFor(3h);
  EXPECT_THAT(All(), ElementsAre(::testing::Key("300")));
  EXPECT_THAT(diary().Ask(GetDues{}).value()["100"], ElementsAre(kStart + 30min));
}

TEST_F(PagerTest, EachKindOfListingHasTheColdPagesAndWritesNothing) {
  store_->writes.clear();

  EXPECT_THAT(All(), SizeIs(kReminders));
  system_->RunFor(2min);
  EXPECT_THAT(ListSchedules(diary()), IsOkAndHolds(SizeIs(kReminders)));
  system_->RunFor(2min);
  const auto as_before = shard().Ask(schedule::ListRequest{{"diary", "d", "299"}});

  EXPECT_EQ(as_before.value().rows.at(2).entry.id.name, "300");
  EXPECT_THAT(store_->writes, IsEmpty());
}

TEST_F(PagerTest, ATickIsNotTheLastOfItsReceiverWhileAColdPageHasAnother) {
  schedule::ScheduleTable table;
  const schedule::Definition once{.timing = When::At(kStart).timing(), .timeout = 1};
  ASSERT_THAT(table.Set({"diary", "d", "now"}, once, kStart), IsOk());
  table.TakeChanges();
  table.OnStored({});

  table.Unload(1, schedule::SummaryOf({{{.id = {"diary", "d", "later"}}}}));

  EXPECT_FALSE(table.Next({kStart, {}}).value().tick.settled.value().all_others);
}

TEST_F(PagerTest, NewSchedulesUseTheRoomOfColdPages) {
  for (int i = kPerPage; i < kReminders; i += 2) {
    ASSERT_THAT(CancelSchedule(diary(), std::to_string(i)), IsOk());
  }
  system_->RunFor(2min);

  for (int i = kPerPage; i < kReminders; i += 2) ASSERT_THAT(Set(-i, 5h), IsOk());

  EXPECT_FALSE(store_->records.contains(PageId(kPages).ToString()));
}

TEST_F(PagerTest, ColdPagesCountTowardsTheLimitOfAShard) {
  schedule::ScheduleTable table;
  schedule::PageSummary summary{.fingerprints = std::vector<uint64_t>(kPerPage)};
  for (uint32_t page = 1; page < schedule::kPagesMax; ++page) table.Unload(page, summary);
  schedule::Page first;
  for (int i = 1; i < kPerPage; ++i) first.entries.push_back({.id = {"diary", std::to_string(i)}});
  table.Unload(0, schedule::SummaryOf(first));

  EXPECT_EQ(table.PageToReuse(1), 0);
  ASSERT_THAT(table.Load(0, first, kStart), IsOk());

  EXPECT_THAT(table.Set({"diary", "last"}, {}, kStart), IsOk());
  EXPECT_THAT(table.Set({"diary", "more"}, {}, kStart),
              StatusIs(absl::StatusCode::kResourceExhausted));
}

TEST_F(PagerTest, PagesFromBeforeTheRowsGetAnIndexAndKeepTheirBytes) {
  Begin(/*has_rows=*/false);
  const auto before = store_->records;

  store().has_rows = true;
  Start();
  system_->RunFor(2min);
  EXPECT_THAT(TakeLoadedPages(), SizeIs(kPages));
  Start();
  system_->RunFor(2min);

  EXPECT_THAT(TakeLoadedPages(), ElementsAre(0));
  for (const auto& [id, record] : before) EXPECT_EQ(store_->records[id].data, record.data) << id;
}

TEST_F(PagerTest, AnImportCarriesAllPagesAndEndsTheIndexOfItsTarget) {
  MemoryStateCatalog source;
  Crash();
  system_.emplace(
      testing::StepOptions{.system = {.logger = logger_, .state_store = &source.store()}});
  SetWall(kStart);
  Host();
  Fill();
  EXPECT_THAT(Set(200, 20min), IsOk());
  system_->RunFor(2min);
  Crash();

  for (const bool has_rows : {true, false}) {
    Begin(has_rows);
    Crash();
    ASSERT_THAT(CopyStates(source, store(), {.replace = true}), IsOk());
    Start();
    system_->RunFor(21min);

    EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 1);
    EXPECT_THAT(All(), SizeIs(kReminders - 1));
  }
}

TEST_F(PagerTest, AStaleShardCannotChangeAPageThatItsSuccessorHasNotClaimed) {
  const std::string before = store_->records[PageId(1).ToString()].data;
  store_->Claim(PageId(0), {.view_version = 1000}, 1s, [](const auto&) {});

  EXPECT_FALSE(CancelSchedule(diary(), "100").ok());

  EXPECT_EQ(store_->records[PageId(1).ToString()].data, before);
}

TEST_F(PagerTest, APageThatCannotBeLoadedFailsItsRequestAndTicksLater) {
  store_->away = schedule::kPageKind;
  EXPECT_THAT(CancelSchedule(diary(), "100"), StatusIs(absl::StatusCode::kUnavailable));

  store_->away.reset();
  system_->RunFor(80min);

  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 2 * kPerPage);
}

TEST_F(PagerTest, AfterACrashAtAnyWriteAScheduleTicksAtItsStoredTime) {
  for (int write = 1; write <= 4; ++write) {
    Begin();
    store_->writes_left = write;
    Set(200, 20min).IgnoreError();
    system_->RunFor(2min);

    Start();
    system_->RunFor(20min + 1s);

    EXPECT_EQ(Metric(metric_names::kTicksConfirmed), write == 1 ? 0 : 1) << write;
    EXPECT_EQ(All().contains("200"), write == 1) << write;
  }
}

TEST_F(PagerTest, RandomChangesAndRestartsAgreeWithAMap) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Begin();
    std::map<std::string, WallTime> expected = All();
    const auto random = SeededRandom(seed);
    for (int step = 0; step < 600; ++step) {
      const std::string name = std::to_string(random->Below(kReminders + 200));
      const WallTime now = system_->clock().WallNow();
      const uint64_t choice = random->Below(40);
      if (choice == 0) {
        Start(now);
      } else if (choice < 12) {
        ASSERT_THAT(CancelSchedule(diary(), name), IsOk());
        expected.erase(name);
      } else {
        expected[name] = now + static_cast<int>(random->Below(40'000)) * 1s + 500ms;
        ASSERT_THAT(SetSchedule(diary(), name, When::At(expected[name])), IsOk());
      }
      system_->RunFor(static_cast<int>(1 + random->Below(40)) * 1s);
      std::erase_if(expected,
                    [&](const auto& one) { return one.second <= system_->clock().WallNow(); });
      ASSERT_EQ(Metric(metric_names::kSchedules), expected.size()) << "seed " << seed;
    }
    EXPECT_EQ(All(), expected) << "seed " << seed;
  }
}

TEST(PageSummaryTest, StoredBytesDoNotChange) {
  const schedule::Entry entry{{"k", "r", "n"}, {When::Cron("c", "UTC").timing()}, 5};
  std::string bytes;

  DerivedCodec<schedule::PageSummary>::Encode(schedule::SummaryOf({{entry}}), &bytes);

  EXPECT_EQ(absl::BytesToHexString(bytes),
            "08051208c4b8ba9785a3a3061a080a016b1201721a00220e0805100018002201632a03555443");
}

}  // namespace quern::schedule_test::paging
