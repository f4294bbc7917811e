// Guards of one embedded control plane that loses records, in virtual time.

#include "quern/cluster/store_guard.h"

#include <gmock/gmock.h>

#include "store_guard_fixture.h"

namespace quern::cluster::store_guard_test {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

TEST_F(StoreGuardTest, NodesThatStartTogetherOnANewStoreAgreeOnItsId) {
  const auto a = Start("a");
  const auto b = Start("b");

  EXPECT_EQ(CodeOfClaim(*a, "x"), kOk);
  EXPECT_EQ(CodeOfClaim(*b, "y"), kOk);

  EXPECT_NE(a->known.id, 0u);
  EXPECT_EQ(a->known.id, b->known.id);
}

TEST_F(StoreGuardTest, AfterARecordHasVanishedNothingIsClaimedOrSaved) {
  const auto a = Start("a");
  Fill(*a);

  Vanish("1");

  const Status refused = Claim(*a, "1").status();
  EXPECT_EQ(refused.code(), kLost);
  EXPECT_THAT(refused.ToString(), HasSubstr("at least 1 of its 6 records have vanished"));
  EXPECT_THAT(refused.ToString(), HasSubstr("quern accept-loss " + LossIdOn(*a) + '"'));
  EXPECT_EQ(CodeOfClaim(*a, "new"), kLost);
  EXPECT_EQ(CodeOfClaim(*a, "2"), kLost);
  EXPECT_EQ(CodeOfClaim(*Start("b"), "2"), kLost);
  EXPECT_EQ(Save(*a, claims_[2]).status().code(), kLost);
  const auto commit = [&](auto done) { a->store->SaveAll({{claims_[2], {}}}, 5s, done); };
  EXPECT_EQ(Await<StatusOr<std::vector<StateClaim>>>(commit).status().code(), kLost);
  EXPECT_EQ(RevisionOf("2"), claims_[2].revision);
  EXPECT_EQ(a->losses, 1);
  Accept(*a);
  EXPECT_EQ(Claim(*a, "2")->snapshot.data, "x");
}

TEST_F(StoreGuardTest, NothingIsServedWhileTheNoteOfALossIsOnItsWay) {
  const auto a = Start("a");
  Fill(*a);
  time_.RunFor(10s);
  a->plane.holds_census = true;

  Vanish("1");
  ASSERT_TRUE(time_.RunUntil([&] { return !a->plane.held.empty(); }, 10s));

  EXPECT_EQ(Save(*a, claims_[2]).status().code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(CodeOfClaim(*a, "3"), absl::StatusCode::kUnavailable);
  EXPECT_EQ(RevisionOf("2"), claims_[2].revision);
}

TEST_F(StoreGuardTest, AStoredGrainWaitsForTheFirstAuditAndStartsWhenThatCanRun) {
  FillAndStop();
  const auto a = Start("a");
  a->plane.forced_count = absl::UnavailableError("no leader");

  EXPECT_EQ(CodeOfClaim(*a, "1"), absl::StatusCode::kUnavailable);

  a->plane.forced_count.reset();
  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);
}

TEST_F(StoreGuardTest, ADataFolderShowsThatARecordWentBackAlthoughTheCountIsTheSame) {
  auto a = Start("a");
  Fill(*a);
  store_.Flush(Table::kControl);
  store_.Flush(Table::kState);
  ASSERT_TRUE(Save(*a, claims_[1]).ok());
  time_.RunFor(2 * kCensusLag);
  const KnownCensus known = a->known;
  a.reset();

  LoseUnflushed();

  a = Start("a", {.cluster = {}, .known = known});
  EXPECT_THAT(Claim(*a, "1").status().ToString(), HasSubstr("its last saves have vanished"));
  Accept(*a);
  EXPECT_EQ(CodeOfClaim(*Start("b", {.cluster = {}, .known = known}), "1"), kOk);
  time_.RunFor(1min);
  EXPECT_EQ(CodeOfClaim(*a, "new"), kOk);
}

TEST_F(StoreGuardTest, TheCensusShowsThatOnlyTheTableOfStatesWentBack) {
  auto a = Start("a");
  Fill(*a);
  store_.Flush(Table::kState);
  ASSERT_TRUE(Save(*a, claims_[1]).ok());
  ASSERT_TRUE(Await<Status>([&](auto done) { a->guard->Flush(1s, done); }).ok());
  a.reset();

  store_.LoseUnflushed(Table::kState);

  EXPECT_EQ(CodeOfClaim(*Start("b"), "1"), kLost);
}

TEST_F(StoreGuardTest, AReplicaThatLagsBehindASaveIsNoLoss) {
  const auto a = Start("a");
  Fill(*a);

  a->plane.forced_count = RecordCount{.records = 6, .revision = claims_[0].revision};
  time_.RunFor(1min);

  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);
}

TEST_F(StoreGuardTest, AnIdAcceptsOneLossAndNoLaterOneOfTheSameSort) {
  StoreGuardOptions options{.cluster = {}, .pinned_id = FillAndStop().id};
  LoseUnflushed();
  auto a = Start("a", options);
  ASSERT_EQ(CodeOfClaim(*a, "1"), kLost);
  EXPECT_EQ(Accept(*a, ""), "");
  EXPECT_EQ(Accept(*a, "0123456789ab"), "");
  options.accepted_losses = {LossIdOn(*a)};

  a = Start("b", options);
  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);

  a.reset();
  LoseUnflushed();
  a = Start("c", options);
  EXPECT_EQ(CodeOfClaim(*a, "1"), kLost);
  EXPECT_THAT(Accept(*a, LossIdOn(*a)), HasSubstr("emptied"));
  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);
}

TEST_F(StoreGuardTest, ALossThatAnOlderNodeHasNotedGetsAnId) {
  const KnownCensus known = FillAndStop();
  v1::StateCensus census;
  census.set_id(known.id);
  census.set_round(known.round);
  census.set_loss("it is gone");
  Overwrite(Table::kControl, "c.census", census.SerializeAsString());
  const auto a = Start("a");
  ASSERT_EQ(CodeOfClaim(*a, "1"), kLost);

  EXPECT_THAT(Accept(*a, LossIdOn(*a)), HasSubstr("it is gone"));
}

TEST_F(StoreGuardTest, AfterALossARecordWithoutStateIsRefusedToo) {
  const auto a = Start("a");
  Fill(*a);
  ASSERT_EQ(CodeOfClaim(*a, "its save may be lost"), kOk);
  time_.RunFor(2 * kCensusLag);

  Vanish("1");

  EXPECT_EQ(CodeOfClaim(*a, "its save may be lost"), kLost);
}

TEST_F(StoreGuardTest, AStoreThatWritesCopiesReplacesALostRecordAndReportsTheLoss) {
  const auto a = Start("a");
  Fill(*a);
  Vanish("1");
  a->store.emplace(
      a->plane, *a->executor,
      ControlPlaneStateStoreOptions{
          .cluster = "c", .clock = &time_, .guard = a->guard, .replaces_lost_records = true});

  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);

  EXPECT_THAT(a->guard->health().loss, HasSubstr("vanished"));
}

TEST_F(StoreGuardTest, TheRefusalHoldsOnAllNodesUntilOneAcceptsTheLoss) {
  FillAndStop();
  Vanish("1");
  EXPECT_EQ(CodeOfClaim(*Start("a"), "1"), kLost);
  const auto b = Start("b");
  const auto c = Start("c");
  EXPECT_EQ(CodeOfClaim(*b, "1"), kLost);

  EXPECT_THAT(Accept(*c), HasSubstr("vanished"));

  EXPECT_EQ(CodeOfClaim(*b, "1"), kOk);
  EXPECT_EQ(b->guard->health().loss, "");
  EXPECT_EQ(Accept(*c), "");
}

TEST_F(StoreGuardTest, ASaveNoticesThatAnotherNodeHasAcceptedTheLoss) {
  const auto a = Start("a");
  Fill(*a);
  Vanish("1");
  ASSERT_EQ(CodeOfClaim(*a, "1"), kLost);

  Accept(*Start("b"));

  EXPECT_TRUE(Save(*a, claims_[2]).ok());
}

TEST_F(StoreGuardTest, AnAcceptanceDoesNotCoverTheNextLoss) {
  const auto a = Start("a");
  Fill(*a);
  Vanish("1");
  Accept(*a);

  Vanish("2");

  EXPECT_EQ(CodeOfClaim(*a, "2"), kLost);
}

TEST_F(StoreGuardTest, AnIdleNodeNoticesALoss) {
  const auto a = Start("a");
  Fill(*a);

  Vanish("1");
  time_.RunFor(6s);

  EXPECT_THAT(a->guard->health().loss, HasSubstr("vanished"));
}

TEST_F(StoreGuardTest, ASaveThatRecreatesItsRecordReportsTheLossEvenWithoutACount) {
  const auto a = Start("a");
  a->plane.forced_count = absl::UnimplementedError("no count");
  Fill(*a);
  Vanish("1");

  EXPECT_TRUE(Save(*a, claims_[1]).ok());
  time_.RunFor(100ms);

  EXPECT_EQ(CodeOfClaim(*Start("b"), "new"), kLost);
  Accept(*a);
  EXPECT_EQ(Claim(*a, "1")->snapshot.data, "x");
}

TEST_F(StoreGuardTest, ASaveThatRecreatesARecordOfAnAcceptedLossRaisesNoAlarm) {
  const auto a = Start("a");
  Fill(*a);
  Vanish("1");
  Accept(*a);

  EXPECT_TRUE(Save(*a, claims_[1]).ok());
  time_.RunFor(1s);

  EXPECT_EQ(CodeOfClaim(*a, "new"), kOk);
}

TEST_F(StoreGuardTest, SavesTakeOneCallEachAndNewGrainsShareTheirCounts) {
  const auto a = Start("a");
  Fill(*a);
  a->plane.calls = 0;

  for (const StateClaim& claim : claims_) ASSERT_TRUE(Save(*a, claim).ok());
  EXPECT_EQ(a->plane.calls, 5);

  a->plane.counts = 0;
  int granted = 0;
  for (int key = 100; key < 150; ++key) {
    a->store->Claim(GrainId("k", std::to_string(key)), Epoch{0, 1, 1, 1}, 5s,
                    [&](const StatusOr<ClaimedState>& state) { granted += state.ok() ? 1 : 0; });
  }
  ASSERT_TRUE(time_.RunUntil([&] { return granted == 50; }, 5s));
  EXPECT_LE(a->plane.counts, 12);
}

TEST_F(StoreGuardTest, AnExpensiveCountIsReused) {
  const auto a = Start("a");
  a->plane.forced_count = RecordCount{.records = 1, .revision = 1, .reuse_for = 1min};
  ASSERT_EQ(CodeOfClaim(*a, "first"), kOk);
  a->plane.counts = 0;

  Fill(*a);

  EXPECT_EQ(a->plane.counts, 0);
}

TEST_F(StoreGuardTest, ARunningNodeNoticesAnEmptiedStoreAndKeepsItsId) {
  const auto a = Start("a");
  Fill(*a);
  const uint64_t id = a->known.id;

  LoseUnflushed();

  EXPECT_EQ(CodeOfClaim(*a, "1"), kLost);
  EXPECT_EQ(CodeOfClaim(*Start("b"), "1"), kLost);
  Accept(*a);
  EXPECT_EQ(CodeOfClaim(*Start("c", {.cluster = {}, .pinned_id = id}), "1"), kOk);
}

TEST_F(StoreGuardTest, ADataFolderOrAPinnedIdShowsAnEmptiedStore) {
  const KnownCensus known = FillAndStop();

  LoseUnflushed();
  EXPECT_EQ(CodeOfClaim(*Start("a", {.cluster = {}, .known = known}), "1"), kLost);
  LoseUnflushed();
  EXPECT_EQ(CodeOfClaim(*Start("b", {.cluster = {}, .pinned_id = known.id}), "1"), kLost);
}

TEST_F(StoreGuardTest, ADataFolderShowsAnOlderCopyOfItsStore) {
  ASSERT_EQ(CodeOfClaim(*Start("early"), "early"), kOk);
  store_.Flush(Table::kControl);
  store_.Flush(Table::kState);
  const KnownCensus known = FillAndStop();

  LoseUnflushed();

  EXPECT_EQ(CodeOfClaim(*Start("a", {.cluster = {}, .known = known}), "1"), kLost);
}

TEST_F(StoreGuardTest, AForeignStoreHasToBeAcceptedOnce) {
  FillAndStop();
  const StoreGuardOptions moved{.cluster = {}, .pinned_id = 7, .known = {7, 3, 2}};
  const auto a = Start("a", moved);

  EXPECT_THAT(Claim(*a, "new").status().ToString(), HasSubstr("not 0000000000000007"));
  EXPECT_EQ(a->known.id, 0u);  // the folder keeps the right store
  Accept(*a);

  EXPECT_EQ(CodeOfClaim(*Start("b", moved), "new"), kOk);
}

TEST_F(StoreGuardTest, ARestoreTakesThePlaceOfTheStoreThatTheNextNodesExpect) {
  const auto tool = Start("tool");
  ASSERT_TRUE(Await<Status>([&](auto done) { tool->guard->AcceptRestore(5s, done); }).ok());
  tool->guard->Stop();
  const StoreGuardOptions former{.cluster = {}, .pinned_id = 7, .known = {7, 3, 500}};

  EXPECT_EQ(CodeOfClaim(*Start("a", former), "x"), kOk);
  EXPECT_EQ(CodeOfClaim(*Start("b", former), "y"), kOk);
  EXPECT_EQ(CodeOfClaim(*Start("ran longer", {.cluster = {}, .known = {7, 9, 500, 900}}), "y"),
            kOk);
  EXPECT_EQ(CodeOfClaim(*Start("c", {.cluster = {}, .pinned_id = 8}), "z"), kLost);
}

TEST_F(StoreGuardTest, ARecoveryIsALossEvenIfAnOlderNodeHasRunIt) {
  FillAndStop();
  v1::StoreIncarnation recovered;
  recovered.set_id(5);
  recovered.set_number(2);
  Await<CasResult>([&](auto done) {
    operator_->Create(Table::kControl, StoreIncarnationKey("c"), recovered.SerializeAsString(), 1s,
                      done);
  });
  const auto a = Start("a");

  EXPECT_EQ(CodeOfClaim(*a, "new"), kLost);
  Accept(*a);
  EXPECT_EQ(CodeOfClaim(*a, "new"), kOk);
}

TEST_F(StoreGuardTest, LostWritesThatTheProviderReportsOutlastTheNode) {
  const auto a = Start("a");
  Fill(*a);

  a->plane.lost_writes = true;
  time_.RunFor(6s);

  EXPECT_EQ(CodeOfClaim(*Start("b"), "new"), kLost);
}

TEST_F(StoreGuardTest, ACorruptCensusIsALoss) {
  FillAndStop();

  Overwrite(Table::kControl, "c.census", "\xFF\xFF");

  EXPECT_THAT(Claim(*Start("a"), "new").status().ToString(), HasSubstr("census is corrupt"));
}

TEST_F(StoreGuardTest, AnEmptiedTableOfStatesShowsAlthoughOlderNodesHaveFilledItAgain) {
  FillAndStop();
  store_.LoseUnflushed(Table::kState);
  for (int key = 0; key < 20; ++key) {
    Await<CasResult>([&](auto done) {
      operator_->Create(Table::kState, "c.state.old." + std::to_string(key), "", 1s, done);
    });
  }

  EXPECT_EQ(CodeOfClaim(*Start("a"), "1"), kLost);
}

TEST_F(StoreGuardTest, AGuardThatAcceptsLossesRefusesNothing) {
  const auto a = Start("a", {.cluster = {}, .accepts_losses = true});
  Fill(*a);

  Vanish("1");

  EXPECT_EQ(CodeOfClaim(*a, "1"), kOk);
  EXPECT_EQ(a->known.round, 2u);
}

TEST_F(StoreGuardTest, TheCountOfAFormerLeaderDelaysNewGrainsButIsNoLoss) {
  const auto a = Start("a");
  Fill(*a);

  a->plane.forced_count = RecordCount{.records = 2, .revision = 3};
  EXPECT_EQ(CodeOfClaim(*a, "new"), absl::StatusCode::kUnavailable);
  time_.RunFor(1min);
  EXPECT_EQ(a->guard->health().failure, "");
  a->plane.forced_count.reset();

  EXPECT_EQ(CodeOfClaim(*a, "new"), kOk);
}

TEST_F(StoreGuardTest, StaleReadsAndLostAnswersRaiseNoAlarm) {
  std::vector<std::unique_ptr<Process>> nodes;
  const auto name = [](uint64_t number) { return std::string(1, "abc"[number % 3]); };
  for (uint64_t number = 0; number < 3; ++number) {
    store_.SetFaultShares(
        name(number),
        {.unsent = 0.05, .applied_unanswered = 0.05, .lost = 0.05, .applied_late = 0.05});
    nodes.push_back(Start(name(number)));
  }
  int granted = 0;

  for (int step = 0; step < 600; ++step) {
    const uint64_t number = random_->Next() % 3;
    if (step % 10 == 0) store_.ServeStaleReads(name(number), random_->Next() % 3 == 0);
    if (step % 100 == 99)
      nodes[number] = Start(name(number), {.cluster = {}, .known = nodes[number]->known});
    const absl::StatusCode code = CodeOfClaim(*nodes[number], std::to_string(step));
    ASSERT_NE(code, kLost) << "step " << step;
    granted += code == kOk ? 1 : 0;
  }

  EXPECT_GT(granted, 200);
  for (const auto& node : nodes) EXPECT_EQ(node->guard->health().loss, "");
}

TEST_F(StoreGuardTest, AStoreThatFailsAllCallsIsReportedUntilItServesAgain) {
  const auto a = Start("a");
  Fill(*a);

  store_.CutOff("a", true);
  time_.RunFor(kStoreFailingAfter - 1s);
  EXPECT_EQ(a->guard->health().failure, "");
  time_.RunFor(7s);
  EXPECT_EQ(a->guard->health().failure, "no connection to the store");
  store_.CutOff("a", false);
  time_.RunFor(1s);

  EXPECT_EQ(a->guard->health().failure, "");
}

TEST_F(StoreGuardTest, AStoreThatOnlyAnswersReadsIsFailing) {
  const auto a = Start("a");
  Fill(*a);

  store_.SetFaultShares("a", {.unsent = 1});
  EXPECT_FALSE(Save(*a, claims_[0]).ok());
  time_.RunFor(kStoreFailingAfter + 1s);
  EXPECT_NE(a->guard->health().failure, "");
  store_.SetFaultShares("a", {});
  time_.RunFor(1s);

  EXPECT_EQ(a->guard->health().failure, "");
}

TEST_F(StoreGuardTest, AFlushMakesTheCensusCountTheLastRecord) {
  auto a = Start("a");
  ASSERT_EQ(CodeOfClaim(*a, "last"), kOk);

  ASSERT_TRUE(Await<Status>([&](auto done) { a->guard->Flush(1s, done); }).ok());
  a.reset();
  Vanish("last");

  EXPECT_EQ(CodeOfClaim(*Start("b"), "last"), kLost);
}

TEST_F(StoreGuardTest, AStopAnswersWaitingAndLaterCalls) {
  const auto a = Start("a");
  std::vector<absl::StatusCode> codes;
  const auto note = [&](const Status& status) { codes.push_back(status.code()); };

  a->guard->Verify(5s, note);
  a->guard->Stop();
  a->guard->Verify(5s, note);
  time_.RunFor(10s);

  EXPECT_EQ(codes, std::vector(2, absl::StatusCode::kCancelled));
}

}  // namespace
}  // namespace quern::cluster::store_guard_test
