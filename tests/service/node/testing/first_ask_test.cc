// An ask that travels with the start of its grain.

#include <functional>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::first_ask_test {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs, testing::TestCluster;

constexpr Duration kRoundTrip = 10ms;
constexpr int kKeys = 20;  // each node owns some of so many

// Is answered with the number of notes that the key has received from `asker`.
struct Count {
  int32_t asker = 0;
  int32_t call = 0;
  bool ends = false;
  bool naps = false;
};
struct Note {
  int32_t asker = 0;
};
struct Refuse {};
struct DeskApi : Protocol<int32_t(Count), void(Note), int64_t(Refuse)> {
  static constexpr std::string_view kKind = "desk";
};

struct World {
  Duration start_takes = Duration::zero();
  Status start_result;
  std::map<std::string, int> starts;
  std::map<int32_t, int> runs;  // by call
  std::map<std::pair<std::string, int32_t>, int32_t> notes;
};

struct Desk : Grain<DeskApi> {
  explicit Desk(World* its_world) : world(its_world) {}

  Status OnActivate() override {
    ++world->starts[key()];
    if (world->start_takes > Duration::zero()) SleepFor(world->start_takes).IgnoreError();
    return world->start_result;
  }
  int32_t On(const Count& m) {
    ++world->runs[m.call];
    if (m.naps) SleepFor(1s).IgnoreError();
    if (m.ends) DeactivateSoon();
    return world->notes[{key(), m.asker}];
  }
  void On(const Note& m) { ++world->notes[{key(), m.asker}]; }
  StatusOr<int64_t> On(const Refuse&) const { return absl::FailedPreconditionError("closed"); }

  World* const world;
};

struct Job {
  std::function<void(Context&)> run;
};
struct AskerApi : Protocol<void(Job)> {};
struct Asker : Actor<AskerApi> {
  void On(const Job& job, Context& context) const { job.run(context); }
};

// Node 0 asks, and only the last node hosts the desks.
class FirstAskTest : public ::testing::TestWithParam<int> {
 protected:
  Ref<DeskApi> DeskOf(const std::string& key) { return cluster_.system(0).Grain<DeskApi>(key); }
  std::string NewKey() { return std::to_string(++keys_); }

  // Opens the connections and has the host answer, after which first asks carry their steps for a moment.
  void Warm() {
    const Duration takes = std::exchange(world_.start_takes, Duration::zero());
    const Status result = std::exchange(world_.start_result, absl::OkStatus());
    for (int left = keys_ == 0 ? kKeys : 1; left > 0; --left)
      ASSERT_THAT(DeskOf(NewKey()).Ask(Count{.call = -1}), IsOk());
    world_.start_takes = takes;
    world_.start_result = result;
  }

  int64_t RoundTripsOf(const std::function<void()>& work) {
    const Time before = cluster_.clock().Now();
    work();
    return (cluster_.clock().Now() - before + kRoundTrip / 2) / kRoundTrip;
  }

  void SetUp() override { cluster_.RunFor(1s); }

  const int host_ = GetParam() - 1;
  World world_;
  int keys_ = 0;
  TestCluster cluster_{{.nodes = GetParam(),
                        .configure =
                            [this](int node, ClusterNodeOptions& options) {
                              if (node >= host_) options.kinds = {KindOf<Desk>({}, &world_)};
                            },
                        .node_round_trip = kRoundTrip}};
};
INSTANTIATE_TEST_SUITE_P(Nodes, FirstAskTest, ::testing::Values(2, 3));

TEST_P(FirstAskTest, OnlyAnOwnerThatIsAThirdNodeCostsARoundTrip) {
  Warm();
  std::set<int64_t> first;
  std::set<int64_t> second;

  for (int i = 0; i < kKeys; ++i) {
    const Ref<DeskApi> desk = DeskOf(NewKey());
    first.insert(RoundTripsOf([&] { EXPECT_THAT(desk.Ask(Count()), IsOk()); }));
    second.insert(RoundTripsOf([&] { EXPECT_THAT(desk.Ask(Count()), IsOk()); }));
  }

  EXPECT_EQ(first, (host_ == 1 ? std::set<int64_t>{1} : std::set<int64_t>{1, 2}));
  EXPECT_THAT(second, ElementsAre(1));
}

TEST(FirstTellTest, AGrainWithAShortIdleTimeoutWaitsForIt) {
  World world;
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    if (node == 2) options.kinds = {KindOf<Desk>({.idle_timeout = kRoundTrip / 10}, &world)};
  };
  TestCluster cluster({.nodes = 3, .configure = configure, .node_round_trip = kRoundTrip});
  cluster.RunFor(1s);

  for (int key = 0; key < kKeys; ++key)
    cluster.system(0).Grain<DeskApi>(std::to_string(key)).Tell(Note());
  cluster.RunFor(1s);

  for (int key = 0; key < kKeys; ++key) {
    EXPECT_EQ(world.starts[std::to_string(key)], 1);
    EXPECT_EQ((world.notes[{std::to_string(key), 0}]), 1);
  }
  EXPECT_THAT(cluster.system(2).network_port().Activations(), ::testing::IsEmpty());
}

TEST_P(FirstAskTest, AnErrorOfTheHandlerShowsWhereTheGrainIs) {
  Warm();
  for (int i = 0; i < kKeys; ++i) {
    const Ref<DeskApi> desk = DeskOf(NewKey());

    EXPECT_THAT(desk.Ask(Refuse()), StatusIs(absl::StatusCode::kFailedPrecondition));

    EXPECT_EQ(RoundTripsOf([&] { EXPECT_THAT(desk.Ask(Count()), IsOk()); }), 1);
  }
}

TEST_P(FirstAskTest, ManyAskersShareOneStart) {
  constexpr int kAskers = 10;
  std::vector<Ref<AskerApi>> askers;
  askers.reserve(kAskers);
  for (int i = 0; i < kAskers; ++i)
    askers.push_back(cluster_.system(0).Spawn<Asker>("asker-" + std::to_string(i)).value());
  Warm();
  world_.start_takes = kRoundTrip;

  for (int i = 0; i < kKeys; ++i) {
    const std::string key = NewKey();
    int answers = 0;
    const int64_t round_trips = RoundTripsOf([&] {
      for (const Ref<AskerApi>& asker : askers)
        asker.Tell(Job{[&](Context&) { answers += DeskOf(key).Ask(Count{.call = i}).ok(); }});
      ASSERT_TRUE(cluster_.RunUntil([&] { return answers == kAskers; }));
    });

    EXPECT_LE(round_trips, host_ + 1);
    EXPECT_EQ(std::pair(world_.starts[key], world_.runs[i]), std::pair(1, kAskers));
  }
}

TEST_P(FirstAskTest, AnAskOutlastsASlowStartAndRunsOnce) {
  world_.start_takes = 2s;
  for (int i = 0; i < kKeys; ++i) {
    Warm();
    const std::string key = NewKey();

    EXPECT_THAT(DeskOf(key).Ask(Count{.call = i}), IsOk());

    EXPECT_EQ(std::pair(world_.starts[key], world_.runs[i]), std::pair(1, 1));
  }
}

TEST_P(FirstAskTest, AnAskThatIsTooShortForTheStartIsGuaranteedNotToHaveRun) {
  world_.start_takes = 2s;
  for (int i = 0; i < kKeys; ++i) {
    Warm();

    EXPECT_THAT(DeskOf(NewKey()).Ask(Count{.call = i}, 1s),
                StatusIs(absl::StatusCode::kUnavailable));

    cluster_.RunFor(2s);
    EXPECT_EQ(world_.runs[i], 0);
  }
}

TEST_P(FirstAskTest, TheErrorOfAStartReachesTheAskerAfterOneAttempt) {
  world_.start_result = absl::InvalidArgumentError("no such desk");
  for (int i = 0; i < kKeys; ++i) {
    Warm();
    const std::string key = NewKey();

    const Status asked = DeskOf(key).Ask(Count()).status();

    EXPECT_THAT(asked.ToString(), ::testing::HasSubstr("no such desk"));
    EXPECT_EQ(world_.starts[key], 1);
  }
}

TEST_P(FirstAskTest, AnAskFollowsATellThatWaitsAtTheFormerHost) {
  for (int i = 0; i < kKeys; ++i) {
    Warm();
    const Ref<DeskApi> desk = DeskOf(NewKey());
    ASSERT_THAT(desk.Ask(Count{.ends = true}), IsOk());
    cluster_.RunFor(100ms);
    world_.start_result = absl::UnavailableError("no database");
    desk.Tell(Note());
    cluster_.RunFor(2s);

    world_.start_result = absl::OkStatus();
    Warm();

    EXPECT_THAT(desk.Ask(Count()), IsOkAndHolds(1));
  }
}

// Each of these senders tells while its ask waits. The start is so slow that the host would refuse the ask.
TEST_P(FirstAskTest, NoLaterTellOfItsSenderOvertakesAnAsk) {
  world_.start_takes = 1s;
  std::vector<int32_t> notes;
  std::string key;
  const auto ask = [&] { notes.push_back(DeskOf(key).Ask(Count()).value_or(-1)); };
  const auto tell = [&] { DeskOf(key).Tell(Note()); };
  const auto plain = cluster_.system(0).Spawn<Asker>("plain").value();
  const auto reentrant =
      cluster_.system(0).Spawn<Asker>({.reentrancy = Reentrancy::kAllowAll}, "reentrant").value();
  const auto two_handlers = [&] {
    reentrant.Tell(Job{[&](Context&) { ask(); }});
    reentrant.Tell(Job{[&](Context&) { tell(); }});
  };
  const auto two_fibers = [&] {
    plain.Tell(Job{[&](Context&) {
      FiberGroup group;
      group.Go(ask);
      group.Go(tell);
      EXPECT_THAT(group.Wait(), IsOk());
    }});
  };
  const auto handler_and_fiber = [&] {
    plain.Tell(Job{[&](Context&) {
      FiberGroup group;
      group.Go(tell);  // begins when the handler waits
      ask();
      EXPECT_THAT(group.Wait(), IsOk());
    }});
  };

  for (const auto& send :
       std::vector<std::function<void()>>{two_handlers, two_fibers, handler_and_fiber}) {
    Warm();
    key = NewKey();
    send();
    cluster_.RunFor(3s);
  }

  EXPECT_THAT(notes, ElementsAre(0, 0, 0));
}

TEST_P(FirstAskTest, AnAskThatIsCancelledDuringTheStartDoesNotRun) {
  world_.start_takes = 5 * kRoundTrip;
  for (int i = 0; i < kKeys; ++i) {
    Warm();
    const std::string key = NewKey();
    const auto asker = cluster_.system(0).Spawn<Asker>("asker-" + key).value();
    asker.Tell(Job{[&](Context&) { DeskOf(key).Ask(Count{.call = i}).IgnoreError(); }});
    ASSERT_TRUE(cluster_.RunUntil([&] { return world_.starts[key] == 1; }));

    asker.Stop();
    cluster_.RunFor(1s);

    EXPECT_EQ(world_.runs[i], 0);
    EXPECT_THAT(DeskOf(key).Ask(Count{.call = -1}), IsOk());
  }
}

TEST_P(FirstAskTest, AnAskIsNotRepeatedAfterTheCrashOfItsHost) {
  Warm();
  std::optional<Status> asked;
  cluster_.system(0).Spawn<Asker>("asker").value().Tell(Job{[&](Context&) {
    asked = DeskOf(NewKey()).Ask(Count{.call = 1, .naps = true}, 60s).status();
  }});
  ASSERT_TRUE(cluster_.RunUntil([&] { return world_.runs[1] == 1; }));

  cluster_.Crash(host_);
  cluster_.Add();

  ASSERT_TRUE(cluster_.RunUntil([&] { return asked.has_value(); }));
  EXPECT_THAT(asked, ::testing::Optional(StatusIs(absl::StatusCode::kDeadlineExceeded)));
  EXPECT_EQ(world_.runs[1], 1);
}

TEST_P(FirstAskTest, AnAskWaitsForAnotherHostIfItsOwnHasBeenSilent) {
  Warm();
  cluster_.Pause(host_);
  cluster_.RunFor(100ms);
  cluster_.Add();
  int answers = 0;

  for (int i = 0; i < kKeys; ++i) {
    cluster_.system(0).Spawn<Asker>("asker-" + std::to_string(i)).value().Tell(Job{[&](Context&) {
      answers += DeskOf(NewKey()).Ask(Count(), 60s).ok();
    }});
  }
  cluster_.RunFor(60s);

  EXPECT_EQ(answers, kKeys);
}

// Askers on two nodes tell and ask desks that start and end all the time, while other nodes come and go.
class Office {
 public:
  Office(uint64_t seed, bool has_faults)
      : random_(seed),
        has_faults_(has_faults),
        cluster_(
            {.seed = seed, .nodes = 4, .kinds = {KindOf<Desk>({.idle_timeout = 1s}, &world_)}}) {}

  void Run() {
    for (int32_t asker = 0; asker < kAskers; ++asker) {
      cluster_.system(asker % 2)
          .Spawn<Asker>("asker-" + std::to_string(asker))
          .value()
          .Tell(Job{std::bind_front(&Office::Work, this, asker)});
    }
    for (int node = 2; node < 5; ++node) {
      cluster_.RunFor(Below(300) * 1ms);
      const int64_t what = has_faults_ ? Below(3) : 0;
      if (what == 0) cluster_.Stop(node).IgnoreError();
      if (what == 1) cluster_.Crash(node);
      if (what == 2) cluster_.Pause(node);
      cluster_.RunFor(Below(500) * 1ms);
      if (what == 2) cluster_.Resume(node);
      cluster_.Add();
      EXPECT_THAT(cluster_.Settle(), IsOk());
    }
    stops_ = true;
    ASSERT_TRUE(cluster_.RunUntil([this] { return stopped_ == kAskers; }));
    cluster_.RunFor(10s);
  }

  void Check() {
    EXPECT_GT(results_.size(), 50);
    for (const auto& [call, result] : results_) {
      const bool is_unknown = absl::IsDeadlineExceeded(result);
      EXPECT_TRUE(result.ok() || has_faults_) << result;
      EXPECT_TRUE(world_.runs[call] == int{result.ok()} || (is_unknown && world_.runs[call] == 1))
          << "ran " << world_.runs[call] << " times: " << result;
    }
  }

 private:
  static constexpr int kAskers = 6;

  int64_t Below(int64_t end) { return static_cast<int64_t>(random_() % end); }

  void Work(int32_t asker, Context& context) {
    while (!stops_) {
      const std::string key = std::to_string(calls_ / 3 + Below(4));
      const Ref<DeskApi> desk = context.Grain<DeskApi>(key);
      int32_t& told = told_[{key, asker}];
      for (int64_t notes = Below(6) - 3; notes > 0; --notes, ++told) desk.Tell(Note{asker});
      world_.start_takes = Below(30) == 0 ? 250ms : Below(2) * 1ms;
      const int32_t call = calls_++;
      const StatusOr<int32_t> notes = desk.Ask(Count{asker, call, Below(3) == 0});
      results_[call] = notes.status();
      if (!has_faults_) {
        EXPECT_THAT(notes, IsOkAndHolds(told));
      }
      context.Sleep(Below(10) * 1ms).IgnoreError();
    }
    ++stopped_;
  }

  std::mt19937_64 random_;
  const bool has_faults_;
  World world_;
  std::map<std::pair<std::string, int32_t>, int32_t> told_;
  std::map<int32_t, Status> results_;
  int32_t calls_ = 0;
  int stopped_ = 0;
  bool stops_ = false;
  TestCluster cluster_;
};

class FirstAskPropertyTest : public ::testing::TestWithParam<uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, FirstAskPropertyTest, ::testing::Range<uint64_t>(1, 11));

TEST_P(FirstAskPropertyTest, EachAskFollowsItsTellsAndRunsOnceWhileNodesLeaveAndJoin) {
  Office office(GetParam(), /*has_faults=*/false);
  office.Run();
  office.Check();
}

TEST_P(FirstAskPropertyTest, AnAskRunsAsOftenAsItsResultSaysWhileNodesCrashAndPause) {
  Office office(GetParam(), /*has_faults=*/true);
  office.Run();
  office.Check();
}

}  // namespace quern::first_ask_test
