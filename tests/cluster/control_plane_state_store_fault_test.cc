// The state store over a control plane that loses, delays and repeats writes at random.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

// A counter that one activation at a time increments and saves, while the store loses, delays and
// repeats writes at random. A claim must find the last acknowledged value, or a later one whose
// save had an unknown outcome.
class CountingOwner {
 public:
  explicit CountingOwner(testing::VirtualTime& time) : time_(time) {}

  void Activate(StateStore& store, const GrainId& id, uint64_t counter) {
    std::optional<StatusOr<ClaimedState>> claimed;
    store.Claim(id, Epoch{0, 1, 1, counter}, 5s,
                [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });
    ASSERT_TRUE(time_.RunUntil([&] { return claimed.has_value(); }, 60s));
    if (!claimed->ok()) return;
    const std::string found = (*claimed)->snapshot.data;
    ASSERT_TRUE(possible_.contains(found)) << "found " << found;
    possible_ = {found};
    StateClaim claim = (*claimed)->claim;
    for (int i = 0; i < 5 && SaveNext(store, &claim); ++i) ++saves_;
  }

  int saves() const { return saves_; }

 private:
  bool SaveNext(StateStore& store, StateClaim* claim) {
    StateSnapshot snapshot;
    snapshot.data = std::to_string(++last_);
    std::optional<StatusOr<StateClaim>> saved;
    store.Save(*claim, snapshot, 2s, [&](StatusOr<StateClaim> s) { saved = std::move(s); });
    if (!time_.RunUntil([&] { return saved.has_value(); }, 60s)) return false;
    if (saved->ok()) {
      possible_ = {snapshot.data};
      *claim = **saved;
      return true;
    }
    if (absl::IsDeadlineExceeded(saved->status())) possible_.insert(snapshot.data);
    return false;
  }

  testing::VirtualTime& time_;
  std::set<std::string> possible_{""};
  int last_ = 0;
  int saves_ = 0;
};

TEST(ControlPlaneStateStoreFaultTest, NoAcknowledgedSaveIsLostAndNoRefusedSaveIsApplied) {
  int saves = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    testing::VirtualTime time;
    const auto executor = time.NewExecutor();
    EmbeddedStore store(*executor, SeededRandom(seed),
                        {.latency_min = 1ms, .latency_max = 40ms, .late_by = 1500ms});
    const auto random = SeededRandom(seed + 1000);
    std::vector<std::unique_ptr<EmbeddedControlPlane>> planes;
    std::vector<std::unique_ptr<ControlPlaneStateStore>> stores;
    for (const char* node : {"a", "b", "c"}) {
      store.SetFaultShares(
          node, {.unsent = 0.1, .applied_unanswered = 0.15, .lost = 0.15, .applied_late = 0.15});
      planes.push_back(store.Connect(node, *executor));
      stores.push_back(std::make_unique<ControlPlaneStateStore>(
          *planes.back(), *executor,
          ControlPlaneStateStoreOptions{
              .cluster = "c", .writer = node, .clock = &time, .random = random.get()}));
    }

    CountingOwner owner(time);
    for (uint64_t counter = 1; counter <= 20; ++counter) {
      owner.Activate(*stores[random->Below(3)], GrainId("k", "x"), counter);
      if (::testing::Test::HasFatalFailure()) return;
    }
    saves += owner.saves();
  }
  EXPECT_GT(saves, 1000);
}

TEST(ControlPlaneStateStoreFaultTest, AClaimEndsAlthoughStaleReadsHideTheRecordForEver) {
  testing::VirtualTime time;
  const auto executor = time.NewExecutor();
  EmbeddedStore server(*executor, SeededRandom(1), {.latency_min = 1ms, .latency_max = 1ms});
  const auto plane = server.Connect("a", *executor);
  ControlPlaneStateStore first(*plane, *executor, {.cluster = "shop", .clock = &time});
  ControlPlaneStateStore second(*plane, *executor, {.cluster = "shop", .clock = &time});
  server.ServeStaleReads("a", true);
  first.Claim({"cart", "ann"}, Epoch{0, 1, 1, 1}, 2s, [](const StatusOr<ClaimedState>&) {});
  time.RunFor(1s);
  std::optional<Status> claimed;

  second.Claim({"cart", "ann"}, Epoch{0, 1, 1, 2}, 2s,
               [&](const StatusOr<ClaimedState>& state) { claimed = state.status(); });
  time.RunFor(6s);

  ASSERT_TRUE(claimed.has_value());
  EXPECT_FALSE(claimed->ok());
}

TEST(StateStoreBackoffTest, SavesThatFailTogetherDoNotRetryTogether) {
  testing::VirtualTime time;
  const auto executor = time.NewExecutor();
  const auto random = SeededRandom(1);
  EmbeddedStore server(*executor, SeededRandom(2));
  const auto plane = server.Connect("a", *executor);
  ControlPlaneStateStore store(
      *plane, *executor, {.cluster = "c", .writer = "a", .clock = &time, .random = random.get()});
  std::vector<StateClaim> claims;
  for (const char* key : {"1", "2", "3"}) {
    store.Claim({"cart", key}, {0, 1, 1, 1}, 1s,
                [&](StatusOr<ClaimedState> state) { claims.push_back(state.value().claim); });
  }
  time.RunFor(1s);

  server.NextMutations("a", EmbeddedFate::kUnsent, 3);
  std::set<Duration> delays;
  for (const StateClaim& claim : claims) {
    store.Save(claim, {}, 1s, [&, began = time.Now()](StatusOr<StateClaim> saved) {
      if (saved.ok()) delays.insert(time.Now() - began);
    });
  }
  time.RunFor(1s);

  ASSERT_EQ(delays.size(), 3u);
  EXPECT_GE(*delays.begin(), kStoreBackoffMin / 4 * 3);
  EXPECT_LE(*delays.rbegin(), kStoreBackoffMin);
}

}  // namespace
}  // namespace quern::cluster
