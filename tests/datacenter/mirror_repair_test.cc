#include "state/mirror_repair.h"

#include <gtest/gtest.h>

#include "home/home_world.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

// Keeps the reconciliations until the test answers them.
struct HeldMirror : HomeMirror {
  void Flush(uint64_t, Done done) override { done(absl::OkStatus()); }
  void Reconcile(uint64_t term, Done done) override {
    EXPECT_EQ(term, TermOf("west", 1));
    held.push_back(std::move(done));
  }

  std::vector<Done> held;
};

class MirrorRepairTest : public ::testing::Test, protected HomeWorld {
 protected:
  MirrorRepairTest() {
    Add("east");
    for (size_t i = 0; i < 4; ++i) {
      repairs_.push_back(std::make_unique<MirrorRepair>(
          Join(west_, {.mirror = &mirrors_[i]}).protocol().context()));
    }
    Settle();
  }

  // Returns the number of reconciliations that each node has begun so far.
  std::string Settle() {
    for (const auto& repair : repairs_) repair->OnView();
    RunFor(5s);
    std::string begun;
    for (const HeldMirror& mirror : mirrors_) begun += std::to_string(mirror.held.size());
    return begun;
  }

  HeldMirror mirrors_[4];
  Site& west_ = Add("west", 0);
  std::vector<std::unique_ptr<MirrorRepair>> repairs_;
};

TEST_F(MirrorRepairTest, TheFirstKeeperReconcilesAtItsStartAndAfterAnEviction) {
  ASSERT_EQ(Settle(), "1000");
  mirrors_[0].held[0](absl::OkStatus());
  Join(west_);
  EXPECT_EQ(Settle(), "1000");

  Evict(west_, *west_.members[2]);

  EXPECT_EQ(Settle(), "2000");
}

TEST_F(MirrorRepairTest, EvictionsDuringAReconciliationCauseOneMore) {
  for (int i = 0; i < 2; ++i) {
    Evict(west_, *west_.members.back());
    ASSERT_EQ(Settle(), "1000");
  }

  mirrors_[0].held[0](absl::OkStatus());
  ASSERT_EQ(Settle(), "2000");
  mirrors_[0].held[1](absl::OkStatus());

  EXPECT_EQ(Settle(), "2000");
}

TEST_F(MirrorRepairTest, AFailureIsRepeatedAndTheNextKeeperBeginsAgain) {
  mirrors_[0].held.at(0)(absl::UnavailableError("away"));
  EXPECT_EQ(Settle(), "2000");

  west_.members[0]->SetPaused(true);
  Evict(west_, *west_.members[0]);

  EXPECT_EQ(Settle(), "2100");
}

}  // namespace
}  // namespace quern::datacenter
