#include "registry/final_level.h"

#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace quern::datacenter {
namespace {

class FinalLevelTest : public ::testing::Test {
 protected:
  using Levels = std::pair<uint32_t, uint32_t>;  // accepted, final

  // Returns what the coordinator of "west" writes while its members speak level 4.
  Levels Written(uint32_t option, const std::vector<DatacenterInfo>& others,
                 bool is_complete = true) {
    Authorship author;
    author.info = Info("west", {option, 0});
    author.level = 4;
    v1::Datacenter record;
    levels_.Apply(author, others, is_complete, record);
    return {record.accepted_level(), record.final_level()};
  }

  static DatacenterInfo Info(const char* id, Levels levels, bool is_retired = false) {
    DatacenterInfo info;
    info.id = id;
    info.accepted_level = levels.first;
    info.final_level = levels.second;
    info.drained = info.stale = is_retired;
    return info;
  }

  FinalLevel levels_;
};

TEST_F(FinalLevelTest, ANewSystemIsFinalAtOnce) { EXPECT_EQ(Written(0, {}), Levels(4, 4)); }

TEST_F(FinalLevelTest, ANewDatacenterOfAFinalSystemIsFinal) {
  EXPECT_EQ(Written(0, {Info("east", {4, 4}), Info("old", {0, 0}, true)}), Levels(4, 4));
}

TEST_F(FinalLevelTest, ANewDatacenterThatReplacesAnOlderOneKeepsTheRollback) {
  EXPECT_EQ(Written(0, {Info("east", {0, 0})}), Levels(0, 0));
  EXPECT_EQ(Written(0, {Info("east", {0, 0}, true)}), Levels(0, 0));
}

TEST_F(FinalLevelTest, AnUpgradeNeedsTheOptionEverywhereAndAllRecords) {
  levels_.Remember(Info("west", {0, 0}));

  EXPECT_EQ(Written(0, {Info("east", {4, 0})}), Levels(0, 0));
  EXPECT_EQ(Written(4, {Info("east", {0, 0})}), Levels(4, 0));
  EXPECT_EQ(Written(4, {}, /*is_complete=*/false), Levels(4, 0));
  EXPECT_EQ(Written(4, {Info("east", {4, 0})}), Levels(4, 4));
}

TEST_F(FinalLevelTest, LevelsNeverFall) {
  levels_.Remember(Info("west", {4, 4}));

  EXPECT_EQ(Written(0, {Info("east", {0, 0})}), Levels(4, 4));
}

}  // namespace
}  // namespace quern::datacenter
