// A mirror whose source or target has a loss that is not accepted.

#include <gtest/gtest.h>

#include "quern/cluster/internal/store_guards.h"
#include "state_world.h"

namespace quern::datacenter::mirror_loss_test {

class MirrorLossTest : public ::testing::Test {
 protected:
  MirrorLossTest() { world_.home_state = HomeState::kMirrored; }
  ~MirrorLossTest() override { guard_->Stop(); }

  void Guard(cluster::EmbeddedStore& store) {
    plane_ = store.Connect("guard", *executor_);
    guard_ = cluster::StoreGuard::Start(
        *plane_, *executor_,
        {.cluster = "c", .clock = &world_.time, .random = world_.random.get()});
    ASSERT_TRUE(Verify().ok());
  }
  Status Verify() {
    return world_.Await<Status>([&](auto done) { guard_->Verify(kStateTimeout, done); });
  }
  void Lose() {
    guard_->NoteVanished(1);
    ASSERT_TRUE(absl::IsDataLoss(Verify()));
  }
  void Accept() {
    const auto accept = [&](auto done) { guard_->AcceptLoss(kStateTimeout, done); };
    ASSERT_TRUE(world_.Await<StatusOr<std::string>>(accept).ok());
  }
  std::string Copied() { return world_.Global({"cart", "alice"}).snapshot.data; }

  StateWorld world_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = world_.time.NewExecutor();
  std::unique_ptr<cluster::ControlPlane> plane_;
  std::shared_ptr<cluster::StoreGuard> guard_;
};

TEST_F(MirrorLossTest, ACopyWaitsUntilTheLossOfTheGlobalStoreIsAccepted) {
  Guard(world_.global);
  const auto node = world_.Start("a", "a1", {.cluster = {}, .global_guard = guard_});
  TestActivation grain(world_, *node, 1);
  Lose();

  ASSERT_TRUE(grain.Save("tea").ok());

  EXPECT_TRUE(
      absl::IsDataLoss(world_.Await<Status>([&](auto done) { node->store->Flush(1, done); })));
  EXPECT_EQ(Copied(), "");
  Accept();
  world_.time.RunFor(kStateTimeout);
  EXPECT_EQ(Copied(), "tea");
}

TEST_F(MirrorLossTest, NoWorkingCopyIsTakenFromAStoreWithALoss) {
  Guard(world_.Own("a"));
  auto node = world_.Start("a", "a1", {.cluster = {}, .mirror_every = std::chrono::hours(1)});
  ASSERT_TRUE(TestActivation(world_, *node, 1).Save("old").ok());
  System system({.name = "shop", .workers = 1});
  system.Service<cluster::internal::StoreGuards>().Add(guard_);
  node = world_.Start("a", "a2");
  node->store->Attach(system);
  const auto reconcile = [&](auto done) { node->store->Reconcile(1, done); };

  Lose();

  EXPECT_TRUE(absl::IsDataLoss(world_.Await<Status>(reconcile)));
  EXPECT_EQ(Copied(), "");
  Accept();
  EXPECT_TRUE(world_.Await<Status>(reconcile).ok());
  EXPECT_EQ(Copied(), "old");
}

}  // namespace quern::datacenter::mirror_loss_test
