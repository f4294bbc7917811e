// Guards that ask each other for evidence of a loss.

#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/v1/roll.pb.h"
#include "store_guard_fixture.h"

namespace quern::cluster::store_guard_test {
namespace {

using ::testing::HasSubstr;

constexpr Duration kLease = 20s;
constexpr Duration kMoment = 150ms;  // some dozen requests

class RollCallTest : public StoreGuardTest {
 protected:
  std::unique_ptr<Process> Join(const std::string& node, bool may_serve = true) {
    const auto has_exited = [this](const std::string& other) { return exited_.contains(other); };
    return Start(node, {.cluster = {},
                        .witness = WitnessOptions{node, kLease, node, has_exited,
                                                  [may_serve] { return may_serve; }}});
  }

  // Lets the process create a record that it cannot report, and which makes up for the lost grain "1".
  void LoseWhileOnlyItKnows(Process& witness, const std::string& node) {
    const CasResult result = Await<CasResult>([&](auto done) {
      witness.plane.Create(Table::kState, StateKey("c", GrainId("k", "offset")), "", 1s, done);
    });
    witness.guard->NoteCreated(result.revision);
    store_.CutOff(node, true);
    Vanish("1");
  }

  // Returns how long the claim of a new grain takes.
  Duration TimeOfClaim(Process& process) {
    const Time began = time_.Now();
    const std::string key = "new" + std::to_string(epochs_);
    while (!Claim(process, key).ok() && time_.Now() - began < 3 * kLease) {
    }
    return time_.Now() - began;
  }

  int Witnesses() {
    v1::Roll roll;
    const auto read = [&](auto done) { operator_->Get(Table::kControl, "c.roll", 1s, done); };
    EXPECT_TRUE(roll.ParseFromString(Await<StatusOr<Record>>(read).value().value));
    return roll.witnesses_size();
  }

  static constexpr auto kWaits = absl::StatusCode::kUnavailable;
  std::set<std::string> exited_;
};

TEST_F(RollCallTest, AProcessThatStartsWaitsForAPartitionedWitness) {
  const auto a = Join("a");
  Fill(*a);
  LoseWhileOnlyItKnows(*a, "a");
  const auto b = Join("b");

  const Status waiting = Claim(*b, "1").status();
  store_.CutOff("a", false);

  EXPECT_EQ(waiting.code(), kWaits);
  EXPECT_THAT(std::string(waiting.message()), HasSubstr("the node a has not said"));
  EXPECT_EQ(CodeOfClaim(*b, "1"), kLost);
}

TEST_F(RollCallTest, AfterAnInterruptionClaimsWaitForAPartitionedWitnessButSavesDoNot) {
  const auto a = Join("a");
  const auto b = Join("b");
  Fill(*b);
  LoseWhileOnlyItKnows(*a, "a");

  b->plane.reports.Report();

  EXPECT_TRUE(Save(*b, claims_[0]).ok());
  EXPECT_EQ(CodeOfClaim(*b, "1"), kWaits);
  EXPECT_EQ(CodeOfClaim(*b, "2"), kWaits);
  store_.CutOff("a", false);
  EXPECT_EQ(CodeOfClaim(*b, "1"), kLost);
}

TEST_F(RollCallTest, TheInterruptionOfOneProcessHoldsTheClaimsOfAllAndOfNewOnes) {
  const auto a = Join("a");
  const auto b = Join("b");
  const auto unaware = Join("unaware");
  Fill(*a);
  LoseWhileOnlyItKnows(*a, "a");

  b->plane.reports.Report();
  time_.RunFor(kMoment);
  const auto started = Join("started");

  EXPECT_EQ(CodeOfClaim(*unaware, "1"), kWaits);
  EXPECT_EQ(CodeOfClaim(*started, "1"), kWaits);
  store_.CutOff("a", false);
  EXPECT_EQ(CodeOfClaim(*unaware, "1"), kLost);
  EXPECT_EQ(CodeOfClaim(*started, "1"), kLost);
}

TEST_F(RollCallTest, AWitnessThatStaysAwayIsAwaitedForOneLeaseAndEnrolsAgain) {
  const auto a = Join("a");
  const auto b = Join("b");
  Fill(*a);
  store_.CutOff("a", true);

  b->plane.reports.Report();

  const Duration waited = TimeOfClaim(*b);
  EXPECT_GE(waited, kLease);
  EXPECT_LT(waited, kLease + 1s);
  EXPECT_EQ(Witnesses(), 1);
  store_.CutOff("a", false);
  time_.RunFor(kLease);
  EXPECT_EQ(Witnesses(), 2);
}

TEST_F(RollCallTest, AnOutageOfTheStoreIsNoSilenceOfAWitness) {
  const auto a = Join("a");
  const auto b = Join("b");
  Fill(*a);
  LoseWhileOnlyItKnows(*a, "a");
  b->plane.reports.Report();
  time_.RunFor(1s);

  store_.CutOff("b", true);
  time_.RunFor(3 * kLease);
  store_.CutOff("b", false);

  EXPECT_EQ(CodeOfClaim(*b, "1"), kWaits);
}

TEST_F(RollCallTest, AStartTakesAMomentEvenBesideASilentWitnessIfAnotherOneVouches) {
  const auto a = Join("a");
  EXPECT_LT(TimeOfClaim(*a), kMoment);
  const auto b = Join("b");
  EXPECT_LT(TimeOfClaim(*b), kMoment);
  store_.CutOff("b", true);

  const auto c = Join("c");

  EXPECT_LT(TimeOfClaim(*c), kMoment);
  EXPECT_FALSE(a->guard->AwaitsWitnesses());
}

TEST_F(RollCallTest, ProcessesThatStartTogetherDoNotWaitForEachOther) {
  std::vector<std::unique_ptr<Process>> all;
  for (const char* node : {"a", "b", "c", "d", "e"}) all.push_back(Join(node));

  time_.RunFor(4 * kMoment);

  for (const auto& process : all) EXPECT_FALSE(process->guard->AwaitsWitnesses());
  EXPECT_EQ(Witnesses(), 5);
}

TEST_F(RollCallTest, NoneWaitsForAProcessThatHasLeftOrExitedOrIsOlder) {
  auto left = Join("left");
  auto crashed = Join("crashed");
  const auto older = Start("older");
  Fill(*left);
  EXPECT_TRUE(Await<Status>([&](auto done) { left->guard->Leave(1s, done); }).ok());
  left.reset();
  crashed.reset();
  exited_.insert("crashed");

  const auto next = Join("next");

  EXPECT_LT(TimeOfClaim(*next), kMoment);
}

TEST_F(RollCallTest, ACrashWithoutProofIsForgottenBeforeALaterInterruption) {
  const auto a = Join("a");
  auto crashed = Join("crashed");
  Fill(*a);
  crashed.reset();
  time_.RunFor(2 * kLease + 1s);

  a->plane.reports.Report();

  EXPECT_LT(TimeOfClaim(*a), 3s);
}

TEST_F(RollCallTest, AProcessThatMayNotServeYetWaitsForNoWitness) {
  auto crashed = Join("crashed");
  Fill(*crashed);
  crashed.reset();

  EXPECT_LT(TimeOfClaim(*Join("starting", /*may_serve=*/false)), kMoment);
}

TEST_F(RollCallTest, ADamagedRecordIsReportedUntilItCanBeRead) {
  const auto a = Join("a");
  Fill(*a);
  a->plane.damaged = StateKey("c", GrainId("k", "1"));

  EXPECT_EQ(CodeOfClaim(*a, "1"), kLost);
  time_.RunFor(kLease);
  EXPECT_EQ(a->guard->health().damage, "k/1");

  a->plane.damaged.clear();
  time_.RunFor(kLease);
  EXPECT_EQ(a->guard->health().damage, "");
}

}  // namespace
}  // namespace quern::cluster::store_guard_test
