#include "quarantine/crash_ledger.h"

#include <chrono>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quarantine/crash_store.h"
#include "quarantine/trial_board.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/testing/virtual_time.h"

namespace quern::internal::crash_ledger_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Key;

class CrashLedgerTest : public ::testing::Test {
 protected:
  void Crash(const CrashSite& site) {
    ledger_.AddCrash({site, "1", "SIGSEGV", std::to_string(++events_)}, now_);
    Store();
  }
  void Lose(std::vector<TrialMark> trials) {
    ledger_.AddLoss({.release = "1", .trials = std::move(trials)}, std::to_string(++events_), now_);
    Store();
  }
  void Store() { ledger_ = CrashLedger::Parse(ledger_.Encode("1", now_)); }

  const CrashSite one_{"bug", "one", "Bite"};
  const CrashSite two_{"bug", "two", "Bite"};
  CrashLedger ledger_;
  WallTime now_ = WallTime(500'000h);
  int events_ = 0;
};

TEST_F(CrashLedgerTest, TheThirdCrashSetsAGrainAsideForItsRelease) {
  for (const CrashSite& site : {one_, two_, one_, two_, one_}) Crash(site);

  EXPECT_THAT(ledger_.Quarantined("1"), ElementsAre(Key(one_.id())));
  EXPECT_THAT(ledger_.Quarantined("2"), IsEmpty());
}

TEST_F(CrashLedgerTest, RareCrashesAreForgottenButAQuarantineIsNot) {
  for (int i = 0; i < 3; ++i) Crash(one_);

  for (int i = 0; i < 5; ++i) {
    now_ += 16min;
    Crash(two_);
  }

  EXPECT_THAT(ledger_.Quarantined("1"), ElementsAre(Key(one_.id())));
}

TEST_F(CrashLedgerTest, ARepeatedWriteCountsOnce) {
  for (int i = 0; i < 5; ++i) {
    ledger_.AddCrash({one_, "1", "SIGSEGV", "crashed"}, now_);
    ledger_.AddLoss({.release = "1", .trials = {{two_}}}, "lost", now_);
  }

  EXPECT_THAT(ledger_.Quarantined("1"), IsEmpty());
  EXPECT_LT(ledger_.TrialsUntil(), now_);
}

TEST_F(CrashLedgerTest, OwnKindsAreNeverSetAside) {
  for (const char* kind : {"quern.schedules", "quern.named.topics-of.bug", "quern.named.chief"}) {
    for (int i = 0; i < 3; ++i) Crash({kind, "main"});
  }

  EXPECT_THAT(ledger_.Quarantined("1"), ElementsAre(Key(GrainId("quern.named.chief", "main"))));
}

TEST_F(CrashLedgerTest, TheSecondLossBeginsTrials) {
  Lose({});
  EXPECT_LT(ledger_.TrialsUntil(), now_);

  Lose({});
  EXPECT_EQ(ledger_.TrialsUntil(), now_ + kCrashMemory);
}

TEST_F(CrashLedgerTest, AGrainThatRunsBesideTheSuspectIsNotSetAside) {
  for (int i = 0; i < 4; ++i) Lose({{one_, /*is_suspect=*/true}, {two_}});

  EXPECT_THAT(ledger_.Quarantined("1"), ElementsAre(Key(one_.id())));
}

TEST_F(CrashLedgerTest, OneSurvivedTrialClearsASuspect) {
  for (int i = 0; i < 3; ++i) Lose({{one_}});
  ledger_.Acquit(one_, "1");
  for (int i = 0; i < 3; ++i) Lose({{one_}});

  EXPECT_THAT(ledger_.Quarantined("1"), IsEmpty());
}

TEST_F(CrashLedgerTest, ManySuspectsDoNotDisplaceTheLikeliestOne) {
  for (int i = 0; i < 2; ++i) Lose({{one_}});
  std::vector<TrialMark> crowd;
  for (int i = 0; i < 2000; ++i)
    crowd.push_back({{"bug", std::string(200, 'k') + std::to_string(i)}});

  Lose(crowd);

  EXPECT_LE(ledger_.Encode("1", now_).size(), kCrashRecordBytesMax);
  EXPECT_TRUE(ledger_.Suspects(one_, "1"));
}

TEST_F(CrashLedgerTest, SuspectsAreListedOneAtATime) {
  Lose({{one_}, {two_}});
  TrialBoard board;
  const uint64_t first = board.Begin(one_, [] {});
  board.Begin(two_, [] {});
  board.Begin({"bug", "three"}, [] {});

  EXPECT_EQ(board.Admit(ledger_, "1").size(), 2);
  EXPECT_EQ(board.Admit(ledger_, "1").size(), 0);
  board.End(first);
  EXPECT_EQ(board.Admit(ledger_, "1").size(), 1);
}

// A node reads the ledger and then watches it. `quern free` may delete it in between.
TEST(CrashStoreTest, AWatchReportsThatTheLedgerIsGone) {
  testing::VirtualTime time;
  const auto executor = time.NewExecutor();
  cluster::EmbeddedStore store(*executor, SeededRandom(1));
  const auto plane = store.Connect("a", *executor);
  const auto crashes = CrashStoreIn(*plane, "shop", "a");
  std::vector<std::string> ledgers;

  const auto watch =
      crashes->WatchLedger([&](const std::string& bytes) { ledgers.push_back(bytes); });
  time.RunFor(1s);

  EXPECT_THAT(ledgers, ElementsAre(""));
}

}  // namespace
}  // namespace quern::internal::crash_ledger_test
