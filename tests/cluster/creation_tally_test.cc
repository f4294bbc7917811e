// Guards of a store in which new records make up for lost ones.

#include <gtest/gtest.h>

#include "store_guard_fixture.h"

namespace quern::cluster::store_guard_test {
namespace {

class CreationTallyTest : public StoreGuardTest {
 protected:
  // Lets the process create a record as a claim does whose audit has passed earlier.
  void CreateBehindAudit(Process& process, const std::string& key) {
    const CasResult result = Await<CasResult>([&](auto done) {
      process.plane.Create(Table::kState, StateKey("c", GrainId("k", key)), "", 1s, done);
    });
    ASSERT_TRUE(result.adds_record);
    process.guard->NoteCreated(result.revision);
  }

  // Lets each process begin a new grain every 10 ms, and retire every other one.
  void CreateFor(Duration time, std::initializer_list<Process*> processes, bool retires) {
    for (const Time end = time_.Now() + time; time_.Now() < end; time_.RunFor(10ms)) {
      for (Process* const process : processes) {
        const uint64_t number = ++epochs_;
        const auto retire = [process, wanted = retires && number % 4 < 2](const auto& state) {
          if (state.ok() && wanted) process->store->Retire(state->claim);
        };
        process->store->Claim(GrainId("n", std::to_string(number)), Epoch{0, 1, 1, 1}, 5s, retire);
      }
    }
  }
};

TEST_F(CreationTallyTest, ANewRecordDoesNotHideALostOneFromItsCreator) {
  const auto a = Start("a");
  Fill(*a);

  Vanish("1");
  CreateBehindAudit(*a, "new");

  EXPECT_EQ(CodeOfClaim(*a, "1"), kLost);
}

TEST_F(CreationTallyTest, TheNewRecordsOfTwoProcessesAddUp) {
  const auto a = Start("a");
  const auto b = Start("b");
  Fill(*a);

  Vanish("1");
  CreateBehindAudit(*a, "of a");
  CreateBehindAudit(*b, "of b");
  time_.RunFor(6 * kCensusLag);

  EXPECT_EQ(CodeOfClaim(*Start("c"), "1"), kLost);
  Accept(*a);
  time_.RunFor(60s);
  EXPECT_EQ(CodeOfClaim(*b, "1"), kOk);
}

TEST_F(CreationTallyTest, AfterAnInterruptionALostGrainWaitsForTheReportsOfOthers) {
  const auto a = Start("a");
  const auto b = Start("b");
  Fill(*a);
  CreateBehindAudit(*a, "unreported");
  store_.CutOff("a", true);
  server_->PostAfter(1s, [&] { store_.CutOff("a", false); });

  Vanish("1");
  b->plane.reports.Report();

  EXPECT_EQ(CodeOfClaim(*b, "1"), kLost);
}

TEST_F(CreationTallyTest, AfterAnInterruptionAnOldStateWaitsForTheProcessThatSavedLater) {
  const auto a = Start("a");
  const auto b = Start("b");
  Fill(*a);
  store_.Flush(Table::kState);
  for (int i = 0; i < 3; ++i) claims_[1] = Save(*a, claims_[1]).value();

  store_.LoseUnflushed(Table::kState);
  b->plane.reports.Report();
  server_->PostAfter(1s, [&] { a->plane.reports.Report(); });

  EXPECT_EQ(CodeOfClaim(*b, "1"), kLost);
}

TEST_F(CreationTallyTest, AnInterruptionWithoutALossOnlyDelaysAndNeedsFewCounts) {
  const auto a = Start("a");
  Fill(*a);
  a->plane.counts = 0;
  const Time began = time_.Now();

  a->plane.reports.Report();

  EXPECT_TRUE(Await<Status>([&](auto done) { a->guard->AcceptRestore(1s, done); }).ok());
  EXPECT_TRUE(a->plane.reports.IsBeingChecked());
  EXPECT_TRUE(Save(*a, claims_[1]).ok());
  EXPECT_FALSE(a->plane.reports.IsBeingChecked());
  EXPECT_LT(time_.Now() - began, 2s);
  EXPECT_LT(a->plane.counts, 15);
}

TEST_F(CreationTallyTest, OneLostRecordShowsWhileProcessesKeepCreating) {
  const auto a = Start("a");
  const auto b = Start("b");
  const auto c = Start("c");
  Fill(*a);
  CreateFor(3s, {a.get(), b.get(), c.get()}, /*retires=*/false);

  const std::string key = StateKey("c", GrainId("k", "1"));
  operator_->Delete(Table::kState, key, claims_[1].revision, 1s, [](const CasResult&) {});
  CreateFor(5s, {a.get(), b.get(), c.get()}, /*retires=*/false);

  EXPECT_NE(a->guard->health().loss, "");
}

TEST_F(CreationTallyTest, CreationsAndDeletionsWithLostAnswersRaiseNoAlarm) {
  const auto a = Start("a");
  const auto b = Start("b");
  for (const char* node : {"a", "b"}) {
    store_.SetFaultShares(
        node, {.unsent = 0.01, .applied_unanswered = 0.01, .lost = 0.01, .applied_late = 0.01});
  }

  CreateFor(20s, {a.get(), b.get()}, /*retires=*/true);
  time_.RunFor(60s);

  EXPECT_EQ(a->losses + b->losses, 0);
  EXPECT_GT(a->known.round, 1U);
}

}  // namespace
}  // namespace quern::cluster::store_guard_test
