// Wake-ups in a store with rows, and those of an import, in one process.

#include "schedule/wake_up.h"

#include "quern/runtime/internal/imported_work.h"
#include "with_rows.h"

namespace quern::schedule_test::wake_ups {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

class WakeUpTest : public WithRows {
 protected:
  WakeUpTest() { StartOnANewStore(); }
  ~WakeUpTest() override { Crash(); }

  void Host() override {
    if (!hosts_) return;
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(system_->Host<Till>(), IsOk());
    ASSERT_THAT(system_->Host<Book>(), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  static void PutWakeUp(StateStore& store, const GrainId& id, WallTime due) {
    StateSnapshot snapshot;
    snapshot.schema_version = 1;
    snapshot.wake_at = due;
    store.Claim(id, {}, 1s, [&](const StatusOr<ClaimedState>& claimed) {
      store.Save(claimed.value().claim, snapshot, 1s,
                 [](const auto& saved) { ASSERT_TRUE(saved.ok()); });
    });
  }

  Status NoteDiaries(int from, int to) {
    std::vector<GrainId> grains;
    for (int key = from; key < to; ++key) grains.emplace_back("diary", std::to_string(key));
    return internal::NoteImportedWork(store(), grains, 1s);
  }

  bool hosts_ = true;
  MemoryStateStore other_store_;
};

TEST_F(WakeUpTest, OneInTheCommitCostsNoAskAndNoWritePerGrain) {
  ASSERT_THAT(schedule::ArrangeWakeUp(*system_, {"diary", "a"}, true), IsOkAndHolds(true));
  const double asks = Metric("quern_asks_total");

  EXPECT_THAT(schedule::ArrangeWakeUp(*system_, {"diary", "b"}, true), IsOkAndHolds(true));

  EXPECT_EQ(Metric("quern_asks_total"), asks);
  EXPECT_TRUE(store_->writes.empty());
  EXPECT_THAT(schedule::ArrangeWakeUp(*system_, {"diary", "c"}, false), IsOkAndHolds(false));
  EXPECT_EQ(Metric(metric_names::kSchedules), 1);
}

TEST_F(WakeUpTest, OneInTheCommitNeedsAHostOfSchedules) {
  hosts_ = false;
  Start();

  EXPECT_THAT(schedule::ArrangeWakeUp(*system_, {"diary", "a"}, true),
              StatusIs(absl::StatusCode::kFailedPrecondition, HasSubstr("HostSchedules()")));
}

TEST_F(WakeUpTest, AnOutboxDeliversWithoutACallAfterACrashAtAnyWriteAndThenRests) {
  for (int write = 1; write <= 4; ++write) {
    StartOnANewStore();
    store_->writes_left = write;
    system_->Grain<TillApi>("t").Ask(Sell{}).IgnoreError();
    system_->RunFor(5s);

    Start(kStart + 5s);
    system_->RunFor(1s);

    EXPECT_EQ(system_->Grain<BookApi>("main").Ask(GetSales{}).value()["t"], UpTo(1)) << write;
    EXPECT_EQ(store_->writes["quern.schedules.page"], 0);
    system_->RunFor(1h);
    EXPECT_EQ(system_->CountGrains("till"), 0) << write;
  }
}

TEST_F(WakeUpTest, ActivatesItsGrainAtTheDueTimeInTheStoreOfItsKind) {
  system_->RunFor(1s);
  ASSERT_THAT(system_->Host<Diary>({.kind = "other", .state_store = &other_store_}), IsOk());
  PutWakeUp(*store_, {"diary", "a"}, kStart + 1h + 3s);
  PutWakeUp(other_store_, {"other", "a"}, kStart + 1h + 3s);
  PutWakeUp(other_store_, {"diary", "in the wrong store"}, kStart);

  system_->RunFor(1h + 1s);
  EXPECT_EQ(system_->CountGrains("diary") + system_->CountGrains("other"), 0);
  system_->RunFor(2s);

  EXPECT_EQ(system_->CountGrains("diary"), 1);
  EXPECT_EQ(system_->CountGrains("other"), 1);
}

TEST_F(WakeUpTest, ALastingFailureCountsUntilTheGrainAnswers) {
  PutWakeUp(*store_, {"late", "a"}, kStart);
  system_->RunFor(1min);
  EXPECT_EQ(Metric(metric_names::kSchedulesFailing), 1);

  ASSERT_THAT(system_->Host<Diary>({.kind = "late"}), IsOk());
  system_->RunFor(11s);

  EXPECT_EQ(Metric(metric_names::kSchedulesFailing), 0);
}

TEST_F(WakeUpTest, ARunningSystemWakesTheGrainsOfImports) {
  StartOnANewStore(/*has_rows=*/false);
  system_->RunFor(1s);

  ASSERT_THAT(NoteDiaries(0, 300), IsOk());
  ASSERT_THAT(NoteDiaries(300, 310), IsOk());
  system_->RunFor(45s);

  EXPECT_EQ(system_->CountGrains("diary"), 310);
  for (const auto& [id, record] : store_->records) EXPECT_FALSE(id.starts_with("quern.store"));
}

TEST_F(WakeUpTest, NoCrashLosesTheGrainsOfAnImport) {
  for (int write = 1; write <= 9; ++write) {
    StartOnANewStore(/*has_rows=*/false);
    Crash();
    ASSERT_THAT(NoteDiaries(0, 3), IsOk());
    Start();
    store_->writes_left = write;
    system_->RunFor(1s);

    Start();
    system_->RunFor(15s);

    EXPECT_EQ(system_->CountGrains("diary"), 3) << write;
  }
}

}  // namespace quern::schedule_test::wake_ups
