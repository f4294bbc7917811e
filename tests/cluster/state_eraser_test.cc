// Records of ended grains are deleted, while guards watch the store for losses.

#include <map>
#include <set>

#include "store_guard_fixture.h"

namespace quern::cluster::store_guard_test {
namespace {

class StateEraserTest : public StoreGuardTest {
 protected:
  // Another activation clears the grain and ends.
  void ClearAndRetire(Process& process, const std::string& key) {
    const StateClaim claim = Claim(process, key).value().claim;
    process.store->Retire(Await<StatusOr<StateClaim>>([&](auto done) {
                            process.store->Clear(claim, 5s, done);
                          }).value());
    time_.RunFor(2s);
  }
  size_t records() const { return store_.size(Table::kState) - 1; }  // without the probe
};

TEST_F(StateEraserTest, ADeletionIsNoLossForAnyGuardOrDataFolder) {
  const auto a = Start("a");
  const auto b = Start("b");
  Fill(*a);
  const KnownCensus before = a->known;

  ClearAndRetire(*a, "0");

  EXPECT_EQ(records(), 4);
  EXPECT_EQ(CodeOfClaim(*b, "new"), kOk);
  EXPECT_EQ(CodeOfClaim(*Start("restarted", {.cluster = "c", .known = before}), "newer"), kOk);
}

TEST_F(StateEraserTest, GuardsReportEachAcceptanceButNoDeletion) {
  const auto a = Start("a");
  const auto b = Start("b");
  Fill(*a);
  const auto acceptances = [&] {
    time_.RunFor(10s);
    return std::pair(a->acceptances, b->acceptances);
  };

  ClearAndRetire(*a, "0");
  EXPECT_EQ(acceptances(), std::pair(0, 0));

  Vanish("1");
  ASSERT_EQ(CodeOfClaim(*a, "1"), kLost);
  Accept(*a);
  ClearAndRetire(*a, "2");
  EXPECT_EQ(acceptances(), std::pair(1, 1));

  ASSERT_TRUE(Await<Status>([&](auto done) { b->guard->AcceptRestore(5s, done); }).ok());
  EXPECT_EQ(acceptances(), std::pair(2, 2));
}

TEST_F(StateEraserTest, ALossAfterADeletionStillShows) {
  const auto a = Start("a");
  Fill(*a);
  ClearAndRetire(*a, "0");

  Vanish("1");

  EXPECT_EQ(CodeOfClaim(*a, "1"), kLost);
}

TEST_F(StateEraserTest, AStaleOwnerNeitherPutsItsRecordBackNorReportsALoss) {
  const auto stale = Start("stale");
  const auto next = Start("next");
  Fill(*stale);
  ClearAndRetire(*next, "0");
  ClearAndRetire(*next, "1");
  ASSERT_EQ(CodeOfClaim(*next, "1"), kOk);

  EXPECT_EQ(ReasonOf(Save(*stale, claims_[0]).status()), Reason::kStaleEpoch);
  EXPECT_EQ(ReasonOf(Save(*stale, claims_[1]).status()), Reason::kStaleEpoch);

  time_.RunFor(10s);
  EXPECT_FALSE(Claim(*next, "0").value().exists);
}

TEST_F(StateEraserTest, AStaleCensusDoesNotLetAStaleOwnerPutItsRecordBack) {
  const auto stale = Start("stale");
  const auto next = Start("next");
  time_.RunFor(1s);
  const StateClaim claim = Claim(*stale, "x").value().claim;
  Vanish("x");  // the replica of the stale owner has never had the record
  store_.ServeStaleReads("stale", true);
  Overwrite(Table::kControl, "c.census", [&] {
    v1::StateCensus census;
    census.set_id(next->known.id);
    census.set_round(next->known.round + 1);
    census.set_deleted_revision(claim.revision);
    return census.SerializeAsString();
  }());

  EXPECT_FALSE(Save(*stale, claim).ok());

  EXPECT_EQ(records(), 0);
}

TEST_F(StateEraserTest, AnActiveGrainStillPutsBackARecordThatWasLost) {
  const auto a = Start("a");
  Fill(*a);
  ClearAndRetire(*a, "4");
  Vanish("0");

  EXPECT_TRUE(Save(*a, claims_[0]).ok());

  Accept(*a);
  EXPECT_TRUE(Claim(*a, "0").value().exists);
}

TEST_F(StateEraserTest, NothingIsDeletedWhileALossIsNotAccepted) {
  const auto a = Start("a");
  Fill(*a);
  const auto clear = [&](auto done) { a->store->Clear(claims_[0], 5s, done); };
  const StateClaim cleared = Await<StatusOr<StateClaim>>(clear).value();
  Vanish("1");
  ASSERT_EQ(CodeOfClaim(*a, "1"), kLost);

  a->store->Retire(cleared);
  time_.RunFor(10s);

  EXPECT_EQ(records(), 4);
}

TEST_F(StateEraserTest, AnotherProcessFinishesTheBatchOfOneThatHasCrashed) {
  auto crashed = Start("crashed");
  const auto other = Start("other");
  for (int key = 0; key < 100; ++key)
    claims_.push_back(Claim(*crashed, std::to_string(key))->claim);
  for (const StateClaim& claim : claims_) crashed->store->Retire(claim);
  ASSERT_TRUE(time_.RunUntil([&] { return records() < 90; }, 5s));
  crashed.reset();

  other->store->Retire(Claim(*other, "own").value().claim);
  time_.RunFor(20s);

  EXPECT_EQ(records(), 0);
  EXPECT_EQ(CodeOfClaim(*other, "new"), kOk);
}

// Three processes claim, save, clear and retire ten grains, and some keep their claims for too long.
// Each claim must read the last acknowledged write, unless a later one has an unknown outcome.
TEST_F(StateEraserTest, UnderFaultsNoClearedStateReturnsAndNoGuardReportsALoss) {
  std::vector<std::unique_ptr<Process>> processes;
  const std::vector<std::string> names = {"a", "b", "c"};
  for (const std::string& name : names) {
    processes.push_back(Start(name, {.cluster = "c", .audit_every = 300ms}));
    store_.SetFaultShares(name, {0.02, 0.03, 0.02, 0.03});
  }
  std::map<std::string, std::set<std::string>> possible;
  std::map<std::string, StateClaim> owners;
  std::vector<StateClaim> former;
  int stale_writes = 0;
  for (int step = 0; step < 4000 && !HasFailure(); ++step) {
    const size_t node = random_->Below(3);
    Process& process = *processes[node];
    const std::string key = std::to_string(random_->Below(10));
    const bool lags = random_->Below(8) == 0;
    store_.ServeStaleReads(names[(node + 1) % 3], lags);
    store_.ServeStaleReads(names[node], false);
    time_.RunFor(random_->Below(400) * 1ms);
    if (!former.empty() && step % 3 == 0) {
      const StateClaim& stale = former[random_->Below(former.size())];
      const Status refused = Save(process, stale).status();
      EXPECT_FALSE(refused.ok() || absl::IsDataLoss(refused)) << step << ": " << refused;
      ++stale_writes;
    }
    const StatusOr<ClaimedState> claimed = Claim(process, key);
    EXPECT_NE(claimed.status().code(), kLost) << step << ": " << claimed.status();
    if (!claimed.ok()) continue;
    if (const auto owner = owners.extract(key)) former.push_back(owner.mapped());
    std::set<std::string>& values =
        possible.try_emplace(key, std::set{std::string()}).first->second;
    EXPECT_TRUE(values.contains(claimed->snapshot.data)) << step;
    values = {claimed->snapshot.data};
    const std::string value = random_->Below(2) == 0 ? "" : std::to_string(step);
    const auto written = Await<StatusOr<StateClaim>>([&](auto done) {
      value.empty() ? process.store->Clear(claimed->claim, 5s, done)
                    : process.store->Save(claimed->claim, {.data = value, .marks = {}}, 5s, done);
    });
    if (written.ok()) values.clear();
    values.insert(value);
    if (written.ok()) owners[key] = *written;
    if (written.ok() && value.empty()) process.store->Retire(*written);
  }

  EXPECT_GT(stale_writes, 1000);
  EXPECT_GT(processes[0]->known.round, 200);  // each batch is a round
  for (const auto& process : processes) EXPECT_EQ(process->guard->health().loss, "");
}

}  // namespace
}  // namespace quern::cluster::store_guard_test
