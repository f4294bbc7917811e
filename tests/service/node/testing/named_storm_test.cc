// Named actors on simulated clusters, under faults that a seed chooses.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/test_size.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::named_storm {

using namespace std::chrono_literals;

// All that the actors of a cluster have done.
struct Witness {
  std::map<std::string, Epoch> newest;  // by name
  std::set<std::string> ticked;
  bool over = false;  // the end of a cluster lets crashed nodes finish what they had begun
  bool starts_fail = false;
  int runs = 0;
  int alive = 0;
  int most_alive = 0;
};

struct Tick {};
struct JobApi : Protocol<void(Tick)> {
  static constexpr std::string_view kKind = "job";
  using Arguments = int;
};

struct Job : Actor<JobApi> {
  explicit Job(int /*unused*/) {}

  Status OnStart(Context& context) {
    Witness& witness = *context.Dependency<Witness>();
    if (witness.starts_fail) return absl::UnavailableError("the database is away");
    ++witness.runs;
    witness.most_alive = std::max(witness.most_alive, ++witness.alive);
    Every(1s, Tick{});
    On(Tick{}, context);
    return absl::OkStatus();
  }
  void OnStop(Context& context) { --context.Dependency<Witness>()->alive; }

  void On(const Tick&, Context& context) {
    Witness& witness = *context.Dependency<Witness>();
    if (witness.over) return;
    const NamedActorInfo run = ThisNamedActor(context).value();
    EXPECT_LE(witness.newest[run.name], run.epoch) << run.name << " runs twice";
    witness.newest[run.name] = run.epoch;
    witness.ticked.insert(run.name);
  }
};

class NamedStormTest : public ::testing::Test {
 protected:
  ~NamedStormTest() override { witness_->over = true; }

  void Start(uint64_t seed, int nodes) {
    witness_->over = true;
    cluster_.reset();
    witness_ = std::make_shared<Witness>();
    NamedKindOptions kind;
    kind.actor.options.dependencies = std::make_shared<Extensions>(Extensions().With(witness_));
    cluster_.emplace(TestClusterOptions{.seed = seed,
                                        .nodes = nodes,
                                        .kinds = {NamedKindOf<Job>(kind)},
                                        .configure = [this](int node, ClusterNodeOptions& options) {
                                          options.disable_relocation = pinning_.contains(node);
                                          options.system.logger = &NullLogger();
                                        }});
  }

  // Returns the names whose actors run now.
  std::set<std::string> Running() {
    witness_->ticked.clear();
    cluster_->RunFor(2s);
    return witness_->ticked;
  }

  // Spawns or stops a name, and notes what the caller may conclude: nothing after an unknown outcome.
  void Call(Random& random, System& from, std::map<std::string, std::optional<bool>>* taken) {
    const std::string name = std::to_string(random.Below(8));
    if (random.Below(3) != 0) {
      const Status spawned = SpawnNamed<JobApi>(from, name).status();
      const bool exists = spawned.ok() || absl::IsAlreadyExists(spawned);
      if (exists && (*taken)[name].has_value()) {
        EXPECT_NE(spawned.ok(), *(*taken)[name]) << name << ": " << spawned;
      }
      if (exists && !in_doubt_.contains(name)) (*taken)[name] = true;
      if (exists) return;
    } else if (Named<JobApi>(from, name).StopAndWait(10s).ok()) {
      if (!in_doubt_.contains(name)) (*taken)[name] = false;
      return;
    }
    in_doubt_.insert(name);  // the request may still arrive
    (*taken)[name].reset();
  }

  // Harms a node other than the first, from which the calls come.
  void Harm(Random& random) {
    const int node = 1 + static_cast<int>(random.Below(3));
    if (!cluster_->IsRunning(node)) return cluster_->Restart(node);
    switch (random.Below(7)) {
      case 0:
        return cluster_->Crash(node);
      case 1:
        return cluster_->Pause(node);
      case 2:
        return cluster_->Isolate(node);
      case 3:
        return cluster_->Stop(node).IgnoreError();
      case 4:
        return cluster_->store().NextMutations(
            TestCluster::NameOf(node), static_cast<cluster::EmbeddedFate>(1 + random.Below(4)), 3);
      default:
        return Mend();
    }
  }
  void Mend() {
    cluster_->Heal();
    for (int node = 1; node < cluster_->size(); ++node) {
      if (cluster_->IsRunning(node)) cluster_->Resume(node);
    }
  }

  std::shared_ptr<Witness> witness_ = std::make_shared<Witness>();
  std::optional<TestCluster> cluster_;
  std::set<std::string> in_doubt_;
  std::set<int> pinning_;  // the nodes that start with disable_relocation
};

TEST_F(NamedStormTest, EachNameRunsOnceAndAsItsCallersWereTold) {
  int checked = 0;
  for (uint64_t seed = 1; seed <= Rounds(60, 6) && !HasFailure(); ++seed) {
    Start(seed, 4);
    in_doubt_.clear();
    const std::unique_ptr<Random> random = SeededRandom(seed);
    std::map<std::string, std::optional<bool>> taken;
    for (int round = 0; round < 12; ++round) {
      Call(*random, cluster_->system(0), &taken);
      Harm(*random);
      cluster_->RunFor(random->Below(2) == 0 ? random->Below(50) * 1ms
                                             : random->Below(30'000) * 1ms);
    }
    Mend();
    ASSERT_THAT(cluster_->Settle(), IsOk());
    cluster_->RunFor(1min);

    const std::set<std::string> running = Running();
    for (const auto& [name, expected] : taken) {
      const bool found = FindNamed<JobApi>(cluster_->system(0), name).ok();
      EXPECT_EQ(running.contains(name), found) << name << " has a record and no actor";
      EXPECT_EQ(expected.value_or(found), found) << name;
      checked += expected.value_or(false) ? 1 : 0;
    }
  }
  EXPECT_GT(checked, Rounds(100, 10));
}

TEST_F(NamedStormTest, NoActorIsLostWhenNodesEndAtTheMomentOfItsStart) {
  for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    Start(seed, 4);
    cluster_->store().SetLatency(0ms, seed % 2 * 5ms);
    for (int i = 0; i < 8; ++i) {
      ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(3), std::to_string(i)), IsOk());
    }

    for (int node = 0; node < 3; ++node) {
      const int runs = witness_->runs;
      (seed >> (node + 1)) % 2 == 0 ? cluster_->Crash(node) : cluster_->Stop(node).IgnoreError();
      cluster_->RunUntil([&] { return witness_->runs > runs; }, 1s);
    }
    cluster_->RunFor(40s);

    EXPECT_THAT(Running(), ::testing::SizeIs(8));
  }
}

TEST_F(NamedStormTest, AStartThatFailsAfterAMoveIsRepeatedButAFirstOneFreesTheName) {
  Start(1, 2);
  ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(0), "old"), IsOk());
  ASSERT_THAT(Running(), ::testing::SizeIs(1));
  const int host = cluster_->NodeOf({"quern.named.job", "old"}).value();

  witness_->starts_fail = true;
  ASSERT_THAT(cluster_->Stop(host), IsOk());
  ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(1 - host), "new"), IsOk());
  cluster_->RunFor(5min);
  witness_->starts_fail = false;
  cluster_->RunFor(5s);

  EXPECT_THAT(Running(), ::testing::ElementsAre("old"));
}

TEST_F(NamedStormTest, MessagesWaitWhileTheStartAfterAMoveFails) {
  Start(1, 2);
  ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(0), "job"), IsOk());
  ASSERT_THAT(Running(), ::testing::SizeIs(1));
  const int host = cluster_->NodeOf({"quern.named.job", "job"}).value();
  witness_->starts_fail = true;
  ASSERT_THAT(cluster_->Stop(host), IsOk());

  auto answer = Named<JobApi>(cluster_->system(1 - host), "job").AskAsync(Tick{}, 1min);
  cluster_->RunFor(20s);
  witness_->starts_fail = false;

  EXPECT_THAT(answer.Await(), IsOk());
}

TEST_F(NamedStormTest, AStoredActorSurvivesNodesThatHaveRelocationDisabled) {
  Start(1, 1);
  for (int i = 0; i < 12; ++i) {
    ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(0), std::to_string(i)), IsOk());
  }
  pinning_ = {1, 2, 3};
  while (cluster_->size() < 4) cluster_->Add();
  ASSERT_THAT(cluster_->Settle(), IsOk());

  ASSERT_THAT(cluster_->Stop(0), IsOk());
  ASSERT_THAT(cluster_->Stop(1), IsOk());
  cluster_->Crash(2);
  cluster_->RunFor(1min);

  EXPECT_THAT(Running(), ::testing::SizeIs(12));
}

TEST_F(NamedStormTest, ANodeThatIsCutOffStopsItsActorsBeforeTheyStartElsewhere) {
  Start(1, 3);
  const Ref<JobApi> job = SpawnNamed<JobApi>(cluster_->system(0), "only").value();

  cluster_->Isolate(cluster_->NodeOf({"quern.named.job", "only"}).value());

  EXPECT_TRUE(cluster_->RunUntil([&] { return witness_->runs == 2; }, 25s));
  EXPECT_EQ(witness_->most_alive, 1);
}

TEST_F(NamedStormTest, ActorsStopDuringALongOutageOfTheControlPlaneAndStartAfterIt) {
  Start(1, 1);
  ASSERT_THAT(SpawnNamed<JobApi>(cluster_->system(0), "only"), IsOk());

  cluster_->Isolate(0);
  EXPECT_TRUE(cluster_->RunUntil([&] { return witness_->alive == 0; }, 16s + 10ms));
  cluster_->RunFor(10min);
  cluster_->Heal();

  EXPECT_TRUE(cluster_->RunUntil([&] { return witness_->alive == 1; }, 10s));
}

}  // namespace quern::testing::named_storm
