// Clusters whose control plane loses acknowledged writes.

#include <cstdlib>
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/test_size.h"
#include "fault_injection.h"
#include "quern/cluster/keys.h"
#include "recovery_world.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using internal::ProtocolFault;
using ::testing::HasSubstr;

class StoreRecoveryTest : public ::testing::Test {
 protected:
  ~StoreRecoveryTest() override { internal::injected = ProtocolFault::kNone; }

  void Start(std::initializer_list<const char*> names) {
    for (const char* const name : names) world_.Boot(name);
    ASSERT_EQ(world_.Settle(), 1u);
  }
  void BackUp() {
    for (const Table table : {Table::kControl, Table::kLease}) world_.store.Flush(table);
  }
  // Without a backup the store is empty afterwards.
  void Restore() {
    for (const Table table : {Table::kControl, Table::kLease}) world_.store.LoseUnflushed(table);
  }
  // Member b still renews its lease, but cannot see that the view is gone.
  void LoseTheViewBehindAMember() {
    Start({"a", "b"});
    world_.store.CutOff("b", true);
    world_.store.LoseUnflushed(Table::kControl);
    world_.time.RunFor(10s);
    world_.store.CutOff("b", false);
  }

  RecoveryWorld world_{1};
};

TEST_F(StoreRecoveryTest, AnEmptyStoreGetsTheNextIncarnationWithinTwoLeases) {
  Start({"a", "b", "c"});
  const Time lost = world_.time.Now();

  Restore();

  EXPECT_EQ(world_.Settle(2), 2u);
  EXPECT_LT(world_.time.Now() - lost, 4s);
  EXPECT_EQ(world_.violation, "");
}

TEST_F(StoreRecoveryTest, EachRestoreOfTheSameBackupGetsAHigherIncarnation) {
  Start({"a"});
  BackUp();
  Start({"b"});

  for (uint64_t number = 2; number < 5; ++number) {
    Restore();
    EXPECT_EQ(world_.Settle(number), number);
  }
  EXPECT_EQ(world_.violation, "");
}

TEST_F(StoreRecoveryTest, StaleReadsAreNoLoss) {
  world_.store.ServeStaleReads("b", true);  // of the empty store
  Start({"a"});
  world_.store.ServeStaleReads("b", false);
  Start({"b"});
  world_.store.ServeStaleReads("a", true);
  Start({"c"});

  world_.time.RunFor(10s);

  EXPECT_EQ(world_.Settle(), 1u);
  EXPECT_THAT(world_.closed, ::testing::IsEmpty());
}

TEST_F(StoreRecoveryTest, TheAlarmOfOneProviderEndsAllMembers) {
  Start({"a", "b"});

  world_.processes["a"]->provider_alarm = true;

  EXPECT_EQ(world_.Settle(2), 2u);
  EXPECT_EQ(world_.violation, "");
}

TEST_F(StoreRecoveryTest, AMemberThatDoesNotNoticeLosesItsLease) {
  LoseTheViewBehindAMember();

  EXPECT_EQ(world_.Settle(2), 2u);
  EXPECT_EQ(world_.violation, "");
}

TEST_F(StoreRecoveryTest, WithoutTheSweepTwoIncarnationsServe) {
  internal::injected = ProtocolFault::kRecoverWithoutSweep;

  LoseTheViewBehindAMember();

  EXPECT_NE(world_.violation, "");
}

// Member b has a lease of 20 s and is cut off, so it serves for 16 s after the loss.
std::string LoseTheStoreBehindALongLease(RecoveryWorld& world) {
  world.Boot("a");
  world.Boot("b").lease = LeaseTimes();
  EXPECT_EQ(world.Settle(), 1u);
  for (const char* const link : {"b", "b.lease"}) world.store.CutOff(link, true);
  for (const Table table : {Table::kControl, Table::kLease}) world.store.LoseUnflushed(table);
  world.time.RunFor(25s);
  EXPECT_TRUE(world.processes["a"]->serves());
  return world.violation;
}

TEST_F(StoreRecoveryTest, TheRecoveryWaitsForTheLongestLease) {
  EXPECT_EQ(LoseTheStoreBehindALongLease(world_), "");
}

TEST_F(StoreRecoveryTest, WithoutTheWaitTwoIncarnationsServe) {
  internal::injected = ProtocolFault::kRecoverAtOnce;

  EXPECT_THAT(LoseTheStoreBehindALongLease(world_), HasSubstr("a serves while b serves"));
}

TEST_F(StoreRecoveryTest, ANewProcessFinishesTheRecoveryOfOneThatCrashed) {
  Start({"a"});
  Restore();
  ASSERT_TRUE(world_.time.RunUntil([&] { return !world_.closed.empty(); }, 10s));

  world_.Boot("a");

  EXPECT_EQ(world_.Settle(2), 2u);
}

TEST_F(StoreRecoveryTest, AMemberOfAnOlderVersionFollowsIntoTheNewIncarnation) {
  world_.Boot("old", /*recovers=*/false);
  Start({});
  BackUp();
  Start({"a"});

  Restore();

  EXPECT_EQ(world_.Settle(2), 2u);
  EXPECT_EQ(world_.violation, "");
}

TEST_F(StoreRecoveryTest, ListsOfEagerGrainsMoveIntoTheNewIncarnation) {
  Start({"a"});
  const auto plane = world_.store.Connect("test", *world_.store_executor);
  const auto keys = [&] { return KeySpace("sim", world_.processes["a"]->store().id); };
  plane->Create(Table::kControl, keys().Key("eager_host", "p"), "\x08\x63", 1s, [](auto) {});
  plane->Create(Table::kControl, keys().Key("eager", "p") + ".0", "grains", 1s, [](auto) {});

  world_.processes["a"]->provider_alarm = true;
  ASSERT_EQ(world_.Settle(2), 2u);

  std::string values;
  const auto add = [&](const StatusOr<Record>& read) { values += "[" + read.value().value + "]"; };
  plane->Get(Table::kControl, keys().Key("eager_host", "p"), 1s, add);
  plane->Get(Table::kControl, keys().Key("eager", "p") + ".0", 1s, add);
  world_.time.RunFor(1s);
  EXPECT_EQ(values, "[][grains]");
}

// Three losses, while all members but one are paused, cut off, served stale reads, left without answers
// or restarted. A process starts or returns only while the store does not hide a loss from it.
class Storm {
 public:
  explicit Storm(uint64_t seed) : world_(seed) {}

  std::string Run() {
    world_.Boot("witness");
    if (world_.Settle() == 0) return "no start";
    if (Below(2) == 0) {
      for (const Table table : {Table::kControl, Table::kLease}) world_.store.Flush(table);
    }
    for (const char* const name : kVictims) world_.Boot(name);
    for (uint64_t number = world_.Settle(), round = 0; round < 3; ++round) {
      for (int i = 0; i < 4; ++i) Disturb(/*may_return=*/true);
      Lose();
      for (int i = 0; i < 12; ++i) Disturb(Noticed());
      if (Below(3) == 0) Lose();
      world_.time.RunUntil([&] { return Noticed(); }, 10s);
      for (const char* const name : kVictims) Heal(name);
      number = world_.Settle(number + 1);
      if (!world_.violation.empty()) return world_.events + world_.violation;
      if (number == 0) return world_.events + "no recovery";
    }
    return world_.violation;
  }

 private:
  static constexpr const char* kVictims[] = {"a", "b", "c"};

  uint64_t Below(uint64_t bound) { return world_.random->Below(bound); }

  bool Noticed() const { return world_.closed.contains("witness"); }

  void Lose() {
    world_.Note("the store loses writes");
    world_.closed.clear();
    world_.store.LoseUnflushed(Table::kControl);
    if (Below(2) == 0) world_.store.LoseUnflushed(Table::kLease);
  }

  void Disturb(bool may_return) {
    const std::string name = kVictims[Below(3)];
    const std::string link = name + (Below(2) == 0 ? ".lease" : "");
    const uint64_t fault = Below(8);
    world_.Note("fault " + std::to_string(fault) + " of " + link);
    if (fault == 0) world_.processes[name]->executor().Freeze();
    if (fault == 1) world_.store.CutOff(link, true);
    if (fault == 2) world_.store.ServeStaleReads(link, true);
    if (fault == 3) world_.store.Deafen(link, true);
    if (fault == 4) world_.store.SetFaultShares(link, {0.1, 0.1, 0.1, 0.1});
    if (fault >= 5 && may_return) Heal(name);
    if (fault == 7 && may_return) {
      world_.Boot(name);
      world_.time.RunFor(100ms);  // it reads the store before the next loss
    }
    world_.time.RunFor(std::chrono::milliseconds(Below(800)));
  }

  void Heal(const std::string& name) {
    if (world_.processes[name]->executor().frozen()) world_.processes[name]->executor().Thaw();
    for (const std::string& link : {name, name + ".lease"}) {
      world_.store.CutOff(link, false);
      world_.store.ServeStaleReads(link, false);
      world_.store.Deafen(link, false);
      world_.store.SetFaultShares(link, {});
    }
  }

  RecoveryWorld world_;
};

TEST_F(StoreRecoveryTest, NoSeedLetsTwoIncarnationsServe) {
  const char* const wanted = std::getenv("RECOVERY_SEEDS");
  const uint64_t seeds = wanted == nullptr ? Rounds(100, 10) : std::stoull(wanted);

  for (uint64_t seed = 1; seed <= seeds; ++seed)
    EXPECT_EQ(Storm(seed).Run(), "") << "seed " << seed;
}

}  // namespace
}  // namespace quern::cluster
