// The audit of a database whose standby has all pulses, and may lack the commit after them.

#include "quern/runtime/internal/loss_id.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/internal/store_probe.h"
#include "server.h"

namespace quern::postgres::last_commit_test {

class LastCommitTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(Loss(), ""); }

  std::string Loss() {
    const Status audited = audit_.Run({}).status();
    return audited.ok() ? internal::WithoutLossId(audit_.loss()) : audited.ToString();
  }
  void EndReplication() {
    const std::string end = primary_.Sql("SELECT pg_current_wal_flush_lsn()");
    standby_.Await("SELECT pg_last_wal_replay_lsn() >= '" + end + "'", "t");
    ASSERT_EQ(standby_.Sql("SELECT pg_promote()"), "t");
  }
  StateClaim Write(const StateClaim& claim) {
    StateClaim written = Save(*store_, claim, "v").value();
    audit_.NoteWrite(written);
    return written;
  }

  Server primary_;
  Server standby_{{}, &primary_};
  const std::unique_ptr<PostgresStateStore> store_ =
      PostgresStateStore::Open(
          {.url = primary_->url(primary_.address() + "," + standby_.address())})
          .value();
  quern::internal::StoreAudit audit_{*store_, store_.get()};
};

TEST_F(LastCommitTest, ALostSaveIsNoticedBehindLaterOnes) {
  const StateClaim claim = Write(Claim(*store_, "a").claim);
  EndReplication();
  Write(claim);

  primary_->Kill();
  for (int i = 0; i < 10; ++i) Write(Claim(*store_, std::to_string(i)).claim);

  EXPECT_EQ(Loss(), "it lacks an acknowledged save of k/a");
}

TEST_F(LastCommitTest, ALostRecordIsNoticed) {
  EndReplication();
  Write(Claim(*store_, "a").claim);

  primary_->Kill();

  EXPECT_EQ(Loss(), "it lacks an acknowledged save of k/a");
}

TEST_F(LastCommitTest, AClaimShowsThatItsTableWasReplaced) {
  const auto servers = [&] {
    return quern::internal::StoreProbe::Of(*store_)->connections_opened();
  };
  const std::unique_ptr<Connection> restore = primary_.Connect();
  const auto before = servers();
  ASSERT_EQ(RunSql(*restore, "TRUNCATE quern.grain_state"), "");

  Claim(*store_, "a");

  EXPECT_GT(servers(), before);
}

TEST_F(LastCommitTest, RetirementsAndLaterOwnersAreNoLoss) {
  Write(Claim(*store_, "retired elsewhere").claim);
  ASSERT_EQ(primary_.Sql("DELETE FROM quern.grain_state WHERE kind = 'k'"), "");
  EXPECT_EQ(Loss(), "");
  audit_.NoteRetirement(Write(Claim(*store_, "retired here").claim).id);
  Write(Claim(*store_, "moved").claim);
  ASSERT_EQ(primary_.Sql("DELETE FROM quern.grain_state WHERE kind = 'k'"), "");
  Claim(*store_, "moved", 2);
  Write(Claim(*store_, "kept").claim);
  EndReplication();

  primary_->Kill();

  EXPECT_EQ(Loss(), "");
}

}  // namespace quern::postgres::last_commit_test
