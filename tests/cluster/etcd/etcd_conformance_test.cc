// Runs the conformance suites of all providers, and the linearizability checker, on real servers.

#include <algorithm>
#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "../thread_executor.h"
#include "etcd_test_cluster.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/testing/control_plane_conformance.h"
#include "quern/testing/state_store_conformance.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using testing::ControlPlaneConformance;
using testing::ControlPlaneHarness;

class EtcdHarness : public ControlPlaneHarness {
 public:
  static std::unique_ptr<ControlPlaneHarness> Make() { return std::make_unique<EtcdHarness>(); }

  std::unique_ptr<ControlPlane> Connect() override { return etcd_.Connect(); }
  void Interrupt() override {
    etcd_.Kill();
    etcd_.Start();
  }

 private:
  EtcdTestCluster etcd_;
};

INSTANTIATE_TEST_SUITE_P(Etcd, ControlPlaneConformance,
                         ::testing::Values(testing::ControlPlaneProvider{
                             .name = "Etcd", .make = &EtcdHarness::Make, .resumes_watches = true}));

class EtcdStateHarness {
 public:
  StateStore& first() { return first_; }
  StateStore& second() { return second_; }

 private:
  EtcdTestCluster etcd_;
  testing::ThreadExecutor executor_;
  std::unique_ptr<ControlPlane> plane_1_ = etcd_.Connect();
  std::unique_ptr<ControlPlane> plane_2_ = etcd_.Connect();
  ControlPlaneStateStore first_{*plane_1_, executor_, {.cluster = "test", .writer = "p1"}};
  ControlPlaneStateStore second_{*plane_2_, executor_, {.cluster = "test", .writer = "p2"}};
};

// Returns where a watch has reported the value of a write, or npos.
size_t FindPut(const std::string& seen, const testing::CasOperation& op) {
  const bool puts = op.kind == testing::CasOperation::Kind::kCreate ||
                    op.kind == testing::CasOperation::Kind::kUpdate;
  return puts ? seen.find("put " + op.key + "=" + op.value + ";") : std::string::npos;
}

// Returns whether a gap covers `revision`: all writes reported before it are older, and all that are
// reported after its listing are newer.
bool IsInAGap(const std::string& seen, const std::vector<testing::CasOperation>& history,
              uint64_t revision) {
  for (size_t gap = seen.find("gap;"); gap != std::string::npos; gap = seen.find("gap;", gap + 1)) {
    const size_t listed = seen.find("done;", gap);
    const auto fits = [&](const testing::CasOperation& op) {
      const size_t place = op.revision == 0 ? std::string::npos : FindPut(seen, op);
      if (place == std::string::npos) return true;
      return place < gap ? op.revision < revision : place < listed || op.revision > revision;
    };
    if (std::ranges::all_of(history, fits)) return true;
  }
  return false;
}

// Three members, and a plane that begins at each of them. One of the planes is watched.
class EtcdLinearizabilityTest : public ::testing::Test {
 protected:
  enum class Fault : uint8_t { kKillLeader, kPauseLeader, kKillFollower, kLoseQuorum, kKillAll };

  std::unique_ptr<ControlPlane> Connect(size_t first) {
    return etcd_.Connect({.url = etcd_.url(first), .endpoint_timeout = 500ms});
  }

  void Suffer(Fault fault) {
    const size_t leader = etcd_.Leader();
    const size_t follower = (leader + 1) % 3;
    if (fault == Fault::kPauseLeader) {
      etcd_.Pause(leader);
      EXPECT_TRUE(workload_.AwaitApplied(30));
      etcd_.Resume(leader);
    } else if (fault == Fault::kKillLeader || fault == Fault::kKillFollower) {
      const size_t victim = fault == Fault::kKillLeader ? leader : follower;
      etcd_.Kill(victim);
      EXPECT_TRUE(workload_.AwaitApplied(30));
      etcd_.Start(victim);
    } else {
      std::vector<size_t> victims = {follower, (leader + 2) % 3};
      if (fault == Fault::kKillAll) victims.push_back(leader);
      for (const size_t victim : victims) etcd_.Kill(victim);
      for (const size_t victim : victims) etcd_.Start(victim);
    }
    EXPECT_TRUE(workload_.AwaitApplied(30));
  }

  void ExpectLinearizable() {
    const std::vector<testing::CasOperation> history = workload_.Stop();
    std::cout << history.size() << " operations, "
              << std::ranges::count(history, CasOutcome::kUnknown, &testing::CasOperation::outcome)
              << " of them with an unknown outcome\n";
    EXPECT_EQ(testing::CheckLinearizable(history, {.stale_reads = false}), absl::OkStatus());
    for (const auto& plane : planes_) EXPECT_FALSE(plane->store_recreated());

    testing::ControlPlaneCalls(*planes_[1]).Create("workload.end", "yes");
    ASSERT_TRUE(events_.AwaitValue("workload.end", "yes"));
    EXPECT_TRUE(events_.revisions_never_fell());
    const std::string seen = events_.Text() + ";";
    for (const testing::CasOperation& op : history) {
      const bool puts = op.kind == testing::CasOperation::Kind::kCreate ||
                        op.kind == testing::CasOperation::Kind::kUpdate;
      if (!puts || op.outcome == CasOutcome::kUnknown) continue;
      const bool reported = FindPut(seen, op) != std::string::npos;
      const bool applied = op.outcome == CasOutcome::kApplied;
      if (applied && !reported && IsInAGap(seen, history, op.revision)) continue;
      ASSERT_EQ(reported, applied) << op.ToString();
    }
  }

  std::unique_ptr<WatchHandle> Watch() {
    auto watch = planes_[0]->Watch(Table::kControl, "workload", events_.callback());
    EXPECT_TRUE(events_.Await("done"));
    return watch;
  }

  EtcdTestCluster etcd_{{.members = 3}};
  const std::unique_ptr<ControlPlane> planes_[3] = {Connect(0), Connect(1), Connect(2)};
  testing::WatchLog events_;
  const std::unique_ptr<WatchHandle> watch_ = Watch();
  testing::CasWorkload workload_{{planes_[0].get(), planes_[1].get(), planes_[2].get()},
                                 {.clients_per_plane = 2}};
};

TEST_F(EtcdLinearizabilityTest, CallsAndWatchesStayCorrectWhenTheLeaderDiesOrHangs) {
  ASSERT_TRUE(workload_.AwaitApplied(30));

  Suffer(Fault::kKillLeader);
  Suffer(Fault::kPauseLeader);

  ExpectLinearizable();
}

// `./dev faults` runs it.
TEST_F(EtcdLinearizabilityTest, DISABLED_CallsAndWatchesStayCorrectInAStorm) {
  const uint64_t seed = SystemRandom().Next();
  std::cout << "seed " << seed << "\n";
  const std::unique_ptr<Random> random = SeededRandom(seed);

  for (int round = 0; round < 30 && !HasFailure(); ++round) {
    Suffer(static_cast<Fault>(random->Below(5)));
  }

  ExpectLinearizable();
}

}  // namespace
}  // namespace quern::cluster

namespace quern::testing {
INSTANTIATE_TYPED_TEST_SUITE_P(Etcd, StateStoreConformance, quern::cluster::EtcdStateHarness);
}  // namespace quern::testing
