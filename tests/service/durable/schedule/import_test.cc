// Schedules that reach the store by other ways than SetSchedule().

#include <vector>

#include "one_process.h"
#include "quern/schedules.h"
#include "schedule/page_store.h"
#include "schedule/shard_protocol.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;

class ScheduleImportTest : public OneProcess {
 protected:
  ScheduleImportTest() {
    Start();
    system_->RunFor(6s);
  }
  ~ScheduleImportTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  Ref<DiaryApi> diary() { return system_->Grain<DiaryApi>("d"); }

  // Writes a record as an import does: at the epoch that the store has.
  void Import(const GrainId& id, const StateSnapshot& snapshot) {
    store_->MemoryStateStore::Claim(
        id, store_->epochs[id.ToString()], {}, [&](const StatusOr<ClaimedState>& claimed) {
          ASSERT_FALSE(claimed.value().exists) << "an import would keep " << id.ToString();
          store_->Save(claimed->claim, snapshot, {},
                       [](const auto& saved) { ASSERT_TRUE(saved.ok()); });
        });
  }

  void ImportShard(uint32_t pages) {
    StateSnapshot snapshot;
    snapshot.schema_version = 1;
    Codec<schedule::ShardRecord>::Encode({pages}, &snapshot.data);
    Import({schedule::kShardKind, shard_}, snapshot);
  }

  void ImportPage(int page, const When& when = When::Every(1h)) {
    const schedule::Entry entry{
        .id = {receiver_.kind, receiver_.key, std::to_string(page)},
        .definition = {.timing = when.timing(), .timeout = kTickTimeoutDefault.count()},
        .next = schedule::Nanoseconds(kStart + 1h)};
    Import({schedule::kPageKind, shard_ + "." + std::to_string(page)},
           schedule::EncodePage({{entry}}));
  }

  const GrainId receiver_{DiaryApi::kKind, "d"};
  const std::string shard_ = std::to_string(schedule::ShardNumberOf(receiver_));
};

TEST_F(ScheduleImportTest, ARunningShardLoadsImportedSchedules) {
  system_->RunFor(2min);

  ImportShard(1);
  ImportPage(0);
  system_->RunFor(40s);

  EXPECT_THAT(ListSchedules(diary()), IsOkAndHolds(SizeIs(1)));
  system_->RunFor(1h);
  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 1);
}

TEST_F(ScheduleImportTest, AShardThatStartsDuringAnImportLosesNoPage) {
  ImportShard(2);
  ImportPage(0);
  system_->RunFor(40s);
  ASSERT_THAT(ListSchedules(diary()), IsOkAndHolds(SizeIs(1)));

  ImportPage(1);
  system_->RunFor(40s);

  EXPECT_THAT(ListSchedules(diary()), IsOkAndHolds(SizeIs(2)));
}

TEST_F(ScheduleImportTest, LookingForAnImportDoesNotFenceTheShardItself) {
  ASSERT_THAT(SetSchedule(diary(), "once", When::After(1s)), IsOk());
  system_->RunFor(2min);

  EXPECT_THAT(SetSchedule(diary(), "once", When::After(1s)), IsOk());
  EXPECT_EQ(store_->refused_writes(), 0);
}

TEST_F(ScheduleImportTest, TimesBeyondTheRangeOfTheClockAreRefused) {
  const std::chrono::sys_days far = std::chrono::year(2600) / 1 / 1;

  for (const When& when : {When::After(std::chrono::hours::max()), When::At(far)}) {
    EXPECT_THAT(SetSchedule(diary(), "far", when),
                StatusIs(absl::StatusCode::kInvalidArgument, ::testing::HasSubstr("100 years")));
  }
}

TEST_F(ScheduleImportTest, AmbiguousDaysAreRefusedInANewSchedule) {
  EXPECT_THAT(SetSchedule(diary(), "new", When::Cron("0 0 9 */2 * MON")),
              StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("1-31/2")));
}

TEST_F(ScheduleImportTest, IdleShardsOfOneProcessLookForImportsWithoutBeingAsked) {
  const double asks = Metric("quern_asks_total");
  ASSERT_GT(asks, 0);

  system_->RunFor(1h);

  EXPECT_EQ(Metric("quern_asks_total"), asks);
}

TEST_F(ScheduleImportTest, AStepBeyondItsFieldIsRefusedButRunsIfItIsStored) {
  const When when = When::Cron("0 */90 * * * *");
  ImportShard(1);
  ImportPage(0, when);

  system_->RunFor(61min);

  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 1);
  EXPECT_THAT(SetSchedule(diary(), "new", when),
              StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("at most 60")));
}

}  // namespace
}  // namespace quern::schedule_test
