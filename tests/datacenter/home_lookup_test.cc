#include "quern/datacenter/internal/home_lookup.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "state/home_record.h"

namespace quern::datacenter {
namespace {

class HomeLookupTest : public ::testing::Test {
 protected:
  using Records = std::map<GrainId, HomeRecord>;

  static HomeRecord Holding(std::string data, std::optional<uint64_t> revision = {}) {
    HomeRecord record{.content = HomeRecord::Content::kState, .snapshot = {std::move(data), 1, {}}};
    if (revision.has_value()) record.version = SaveVersion{{}, *revision};
    return record;
  }

  void SaveWorkingCopy(uint64_t term, uint64_t revision) {
    HomeRecord& copy = own_[WorkingCopyOf(id_)] = Holding("working", revision);
    copy.term = term;
    copy.grain = id_;
  }

  static HomeLookup::Read Reading(const Records& records) {
    return [&records](const GrainId& id) -> StatusOr<StoredState> {
      if (!records.contains(id)) return StoredState{.id = id};
      return StoredState{.id = id, .exists = true, .snapshot = records.at(id).Encode()};
    };
  }

  // Returns the data that is found, "none", or the error.
  std::string Found(uint64_t term, HomeState home_state = HomeState::kGlobalStore) {
    lookup_.term = term;
    lookup_.home_state = home_state;
    const StatusOr<StoredState> state = lookup_.Find(id_);
    if (!state.ok()) return std::string(state.status().message());
    EXPECT_TRUE(state->snapshot.marks.empty());
    return state->exists ? state->snapshot.data : "none";
  }

  const GrainId id_{"cart", "a"};
  Records own_;
  Records global_;
  HomeLookup lookup_{.own = Reading(own_), .global = Reading(global_)};
};

TEST_F(HomeLookupTest, AWorkingCopyCountsOnlyInItsTerm) {
  global_[id_] = Holding("global", 1);
  SaveWorkingCopy(/*term=*/7, /*revision=*/2);

  EXPECT_EQ(Found(7, HomeState::kMirrored), "working");
  EXPECT_EQ(Found(8, HomeState::kMirrored), "global");
}

TEST_F(HomeLookupTest, AKindThatWasMirroredHasTheNewerRecord) {
  SaveWorkingCopy(/*term=*/7, /*revision=*/2);

  global_[id_] = Holding("global", 1);
  EXPECT_EQ(Found(7), "working");
  global_[id_] = Holding("global");
  EXPECT_EQ(Found(7), "global");
}

TEST_F(HomeLookupTest, AFormerStateCountsUntilTheGlobalRecordIsSavedOrCleared) {
  own_[id_] = Holding("former");
  own_[id_].moved = true;

  for (const uint64_t term : {0, 7}) {
    global_.clear();
    EXPECT_EQ(Found(term), "former");
    global_[id_] = Holding("global");
    EXPECT_EQ(Found(term), "global");
    global_[id_] = {.content = HomeRecord::Content::kCleared};
    EXPECT_EQ(Found(term), "none");
  }
}

TEST_F(HomeLookupTest, OnlyAGrainThatMayBeGlobalNeedsTheGlobalStore) {
  lookup_.global = [](const GrainId&) { return absl::UnavailableError("unavailable"); };

  EXPECT_EQ(Found(0), "unavailable");
  lookup_.scope = GrainScope::kDatacenter;
  EXPECT_EQ(Found(0), "none");
}

}  // namespace
}  // namespace quern::datacenter
