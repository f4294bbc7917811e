// Members keep sessions only with their neighbors, and leave the others to gossip, whose suspicions
// start the search for evidence.

#include "membership_world.h"

namespace quern::cluster {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;

class SuspicionTest : public MembershipTest {
 protected:
  // Processes are numbered from 1, in the order of their ids.
  Process& process(int number) { return *world_.FindNode("n" + std::to_string(number - 1)); }

  static std::vector<int> Kept(const Process& process) {
    std::vector<int> numbers;
    for (const auto& [number, kept] : process.sessions) {
      const remoting::ProcessId id{static_cast<uint8_t>(number)};
      if (kept && process.membership->view()->Find(id) != nullptr) numbers.push_back(number);
    }
    return numbers;
  }

  bool AllHave(size_t members) {
    return std::ranges::all_of(world_.processes, [&](const auto& each) {
      return each->membership->view()->members.size() == members;
    });
  }

  void SuspectEverywhere(const remoting::ProcessId& suspect) {
    for (const auto& each : world_.processes) each->membership->OnSuspicion(suspect, true);
  }
};

TEST_F(SuspicionTest, EachMemberKeepsSixSessionsAtMost) {
  for (const int size : {1, 2, 7, 8, 40}) {
    World world;
    ASSERT_TRUE(world.Start(size));

    std::vector<int> counts;
    for (const auto& each : world.processes) counts.push_back(static_cast<int>(Kept(*each).size()));

    EXPECT_THAT(counts, Each(std::min(size - 1, 6))) << size << " members";
  }
}

TEST_F(SuspicionTest, TheNeighborsOfACrashedMemberEvictItAndCloseTheRing) {
  world_.trust_connection_resets = true;
  ASSERT_TRUE(world_.Start(20));
  ASSERT_THAT(Kept(process(2)), ElementsAre(1, 3, 4, 5, 19, 20));
  const remoting::NodeIdentity crashed = process(2).Identity();
  const std::vector<int> neighbors = Kept(process(2));

  world_.Kill(process(2));
  for (const int number : neighbors) {
    process(number).probe = remoting::ProbeResult::kRefused;
    EndSession(process(number), crashed, remoting::StreamEnd::kFin);
  }

  EXPECT_TRUE(Until([&] { return AllHave(19); }, seconds(1)));
  EXPECT_THAT(Kept(process(1)), ElementsAre(3, 4, 5, 18, 19, 20));
}

TEST_F(SuspicionTest, AMemberOfAnOlderVersionHasSessionsWithAll) {
  ASSERT_TRUE(world_.Start(12));

  world_.gossips = false;
  Process& old = world_.Joined("old");
  ASSERT_TRUE(Until([&] { return AllHave(13); }, seconds(1)));

  EXPECT_EQ(Kept(old).size(), 12u);
  EXPECT_THAT(Kept(process(7)), ElementsAre(4, 5, 6, 8, 9, 10, 13));
}

TEST_F(SuspicionTest, ALostSessionIsRestoredOnce) {
  ASSERT_TRUE(world_.Start(20));

  EndSession(process(1), process(10).Identity(), remoting::StreamEnd::kReset);
  const bool while_lost = process(1).sessions.at(10);
  process(1).membership->OnSessionUp(process(10).Identity());

  EXPECT_TRUE(while_lost);
  EXPECT_FALSE(process(1).sessions.at(10));
}

TEST_F(SuspicionTest, SuspicionsAndRefusalsDoNotEvictAMemberThatRenewsItsLease) {
  world_.trust_connection_resets = true;
  ASSERT_TRUE(world_.Start(12));
  for (const auto& each : world_.processes) each->probe = remoting::ProbeResult::kRefused;

  SuspectEverywhere(process(5).self.process_id);
  time().RunFor(seconds(8));  // refusals that last longer are a partition
  for (const auto& each : world_.processes) each->probe.reset();
  time().RunFor(seconds(100));

  EXPECT_TRUE(AllHave(12));
  EXPECT_EQ(process(5).evicted, absl::OkStatus());
}

TEST_F(SuspicionTest, ASuspicionFindsThatAProcessIsGoneFromThisMachine) {
  ASSERT_TRUE(world_.Start(20));
  const remoting::ProcessId crashed = process(10).self.process_id;
  world_.Kill(process(10));
  process(1).gone.insert("n9");

  process(1).membership->OnSuspicion(crashed, true);

  EXPECT_TRUE(Until([&] { return AllHave(19); }, seconds(3)));
}

TEST_F(SuspicionTest, ASuspicionResumesAProofWhoseProbesHadNoAnswer) {
  world_.trust_connection_resets = true;
  ASSERT_TRUE(world_.Start(2));
  const remoting::NodeIdentity crashed = process(2).Identity();
  world_.Kill(process(2));
  EndSession(process(1), crashed, remoting::StreamEnd::kFin);
  time().RunFor(seconds(8));
  process(1).probe = remoting::ProbeResult::kRefused;
  ASSERT_FALSE(Until([&] { return AllHave(1); }, seconds(1)));

  SuspectEverywhere(crashed.process_id);

  EXPECT_TRUE(Until([&] { return AllHave(1); }, seconds(1)));
}

TEST_F(SuspicionTest, SuspectsAreEvictedInTimeWhenAllTheirNeighborsFailToo) {
  ASSERT_TRUE(world_.Start(30));
  time().RunFor(seconds(25));

  for (int number = 5; number < 25; ++number) {
    const remoting::ProcessId lost = process(number).self.process_id;
    world_.Kill(process(number));
    SuspectEverywhere(lost);
  }

  EXPECT_TRUE(Until([&] { return AllHave(10); }, seconds(28)));
}

}  // namespace
}  // namespace quern::cluster
