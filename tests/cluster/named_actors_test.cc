// Named actors on several nodes, with real connections and in real time.

#include "quern/named_actors.h"

#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "node_test_kit.h"
#include "quern/testing/status_matchers.h"

namespace quern::cluster::named_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using quern::testing::IsOk, quern::testing::IsOkAndHolds, quern::testing::StatusIs;
using ::testing::HasSubstr, ::testing::UnorderedElementsAre;

// Knows on which node each name runs, and whether one ever ran twice. Thread-safe.
class Whereabouts {
 public:
  void Enter(const NamedActorInfo& run, const std::string& node) {
    absl::MutexLock lock(&mutex_);
    if (ignoring_) return;
    EXPECT_TRUE(nodes_.emplace(run.name, node).second) << run.name << " runs twice";
    EXPECT_LT(std::exchange(epochs_[run.name], run.epoch), run.epoch) << run.name;
  }
  void Leave(const std::string& name) {
    absl::MutexLock lock(&mutex_);
    nodes_.erase(name);
  }
  void Ignore() {
    absl::MutexLock lock(&mutex_);
    ignoring_ = true;
  }
  std::map<std::string, std::string> nodes() const {
    absl::MutexLock lock(&mutex_);
    return nodes_;
  }

  // Waits until so many actors run, and none of them on the node `except`.
  bool Await(size_t count, const std::string& except = {}) {
    absl::MutexLock lock(&mutex_);
    const auto reached = [&] {
      mutex_.AssertHeld();
      return nodes_.size() == count &&
             std::ranges::none_of(nodes_, [&](const auto& one) { return one.second == except; });
    };
    return mutex_.AwaitWithTimeout(absl::Condition(&reached), absl::FromChrono(kPatience));
  }

 private:
  mutable absl::Mutex mutex_;
  bool ignoring_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::string, std::string> nodes_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Epoch> epochs_ ABSL_GUARDED_BY(mutex_);
};

struct Describe {};
struct Quit {};
struct RoomApi;
struct StopOther {
  Ref<RoomApi> other;
};
struct RoomApi : Protocol<std::string(Describe), void(Quit), void(StopOther)> {
  static constexpr std::string_view kKind = "room";
  using Arguments = std::string;
};

struct Room : Actor<RoomApi> {
  explicit Room(std::string its_topic) : topic(std::move(its_topic)) {}

  void OnStart(Context& context) {
    context.Dependency<Whereabouts>()->Enter(*ThisNamedActor(context), context.system().name());
  }
  void OnStop(Context& context) {
    context.Dependency<Whereabouts>()->Leave(ThisNamedActor(context)->name);
  }
  std::string On(const Describe&) const { return topic; }
  void On(const Quit&, Context& context) { context.Stop(); }
  Status On(const StopOther& m) { return m.other.StopAndWait(kPatience); }

  const std::string topic;
};

class NamedActorsTest : public NodeTest {
 protected:
  NamedActorsTest() { durable_state_ = true; }
  // The nodes are destroyed before their Systems, whose actors then stop while they start elsewhere.
  ~NamedActorsTest() override { running_->Ignore(); }

  Peer& Join(const std::function<void(NodeOptions&)>& change = nullptr) {
    Peer& added = MakePeer();
    NamedKindOptions kind{.placement = placement_};
    kind.actor.options.dependencies = std::make_shared<Extensions>(Extensions().With(running_));
    EXPECT_THAT(HostNamed<Room>(*added.system, kind), IsOk());
    NodeOptions options = OptionsFor(added);
    if (change) change(options);
    EXPECT_THAT(Start(added, std::move(options)), IsOk());
    return added;
  }
  void JoinAll(int count) {
    for (int i = 0; i < count; ++i) Join();
    for (const auto& one : peers_) ASSERT_TRUE(one->AwaitMembers(peers_.size()));
  }

  // Ends a process without a word to its cluster. Its actors are gone before the others notice.
  void Crash(int index) {
    store_->CutOff(peer(index).id, true);
    peer(index).system->network_port().SetRouter(nullptr);
    peer(index).system->Stop();
    peer(index).node.reset();
  }

  StatusOr<Ref<RoomApi>> Spawn(int from, const std::string& name, bool pinned = false) {
    return SpawnNamed<RoomApi>(*peer(from).system, name, "about " + name,
                               {.disable_relocation = pinned, .timeout = kPatience});
  }
  void SpawnMany(int count, bool pinned = false) {
    for (int i = 0; i < count; ++i) ASSERT_THAT(Spawn(0, std::to_string(i), pinned), IsOk());
    ASSERT_TRUE(running_->Await(static_cast<size_t>(count)));
  }
  Ref<RoomApi> room(int from, const std::string& name) {
    return Named<RoomApi>(*peer(from).system, name);
  }
  size_t CountOn(const std::string& node) const {
    return std::ranges::count_if(running_->nodes(), [&](auto& one) { return one.second == node; });
  }

  GrainPlacement placement_;
  const std::shared_ptr<Whereabouts> running_ = std::make_shared<Whereabouts>();
};

TEST_F(NamedActorsTest, OfThreeNodesThatSpawnOneNameAtOnceOneSucceeds) {
  JoinAll(3);
  for (int round = 0; round < 20; ++round) {
    std::vector<Code> codes(3);
    std::vector<std::jthread> threads;
    for (int i = 0; i < 3; ++i) {
      threads.emplace_back([&, i] { codes[i] = Spawn(i, std::to_string(round)).status().code(); });
    }
    threads.clear();

    EXPECT_THAT(codes, UnorderedElementsAre(Code::kOk, Code::kAlreadyExists, Code::kAlreadyExists));
  }
  EXPECT_TRUE(running_->Await(20));
}

TEST_F(NamedActorsTest, ActorsOfANodeThatCrashesRightAfterTheirSpawnStartAgainWithoutACall) {
  JoinAll(3);
  SpawnMany(30);
  ASSERT_GT(CountOn("node-2"), 0);

  Crash(2);

  EXPECT_TRUE(running_->Await(30, "node-2"));
  for (const auto& [name, node] : running_->nodes()) {
    EXPECT_THAT(room(1, name).Ask(Describe{}, kPatience), IsOkAndHolds("about " + name));
  }
}

TEST_F(NamedActorsTest, ActorsSurviveTheCrashOfTheNodeThatHasJustTakenThemOver) {
  JoinAll(4);
  SpawnMany(30);

  ASSERT_THAT(peer(0).node->Leave(), IsOk());
  Crash(1);

  EXPECT_TRUE(running_->Await(30, "node-1")) << ::testing::PrintToString(running_->nodes());
}

TEST_F(NamedActorsTest, NoAskFailsWhileNodesLeaveAndTheActorsAreElsewhereAfterwards) {
  JoinAll(3);
  SpawnMany(12);
  std::jthread load([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      std::vector<Pending<std::string>> asks;
      asks.reserve(240);
      for (int i = 0; i < 240; ++i) {
        asks.push_back(room(0, std::to_string(i % 12)).AskAsync(Describe{}, kPatience));
      }
      for (const auto& answer : AwaitAll(asks)) ASSERT_THAT(answer, IsOk());
    }
  });

  for (const int leaving : {2, 1}) {
    ASSERT_THAT(peer(leaving).node->Leave(), IsOk());
    EXPECT_TRUE(running_->Await(12, peer(leaving).id));
  }
}

TEST_F(NamedActorsTest, AnActorThatHasStoppedStaysStoppedAfterACrashAndARestart) {
  JoinAll(3);
  SpawnMany(30);
  for (int i = 0; i < 20; i += 2) {
    const Ref<RoomApi> quitter = room(1, std::to_string(i));
    // The Ref of a name travels, and still stops its actor.
    ASSERT_THAT(quitter.Ask(StopOther{room(1, std::to_string(i + 1))}, kPatience), IsOk());
    ASSERT_THAT(quitter.Ask(Quit{}, kPatience), IsOk());
    while (!absl::IsNotFound(quitter.Ask(Describe{}, kPatience).status())) {
    }
  }

  Crash(2);
  ASSERT_TRUE(running_->Await(10, "node-2"));
  ASSERT_THAT(peer(1).node->Leave(), IsOk());
  ASSERT_THAT(peer(0).node->Leave(), IsOk());
  ASSERT_TRUE(running_->Await(0));
  Join();

  EXPECT_TRUE(running_->Await(10)) << ::testing::PrintToString(running_->nodes());
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(FindNamed<RoomApi>(*peer(3).system, std::to_string(i), kPatience).ok(), i >= 20) << i;
  }
}

TEST_F(NamedActorsTest, ASingletonFollowsItsRoleAndWaitsWhileNoNodeHasIt) {
  placement_.role = "cron";
  const auto has_role = [](NodeOptions& options) { options.roles = {"cron"}; };
  Join();
  Join(has_role);
  for (const auto& one : peers_) {
    ASSERT_THAT(SpawnSingleton<RoomApi>(*one->system, "timer", "", {.timeout = kPatience}), IsOk());
  }
  ASSERT_TRUE(running_->Await(1, "node-0"));

  ASSERT_THAT(peer(1).node->Leave(), IsOk());
  EXPECT_THAT(room(0, "timer").Ask(Describe{}, 2s),
              StatusIs(Code::kUnavailable, HasSubstr("cron")));
  Join(has_role);

  ASSERT_TRUE(running_->Await(1));
  EXPECT_EQ(running_->nodes().at("timer"), "node-2");
}

TEST_F(NamedActorsTest, ADrainMovesActorsExceptThoseWithoutRelocationWhichEndWithTheirNode) {
  JoinAll(2);
  const size_t records = store_->size(Table::kControl);
  SpawnMany(20, /*pinned=*/true);
  const size_t pinned = CountOn("node-1");
  ASSERT_GT(pinned, 0);
  EXPECT_EQ(store_->size(Table::kControl), records);
  for (int i = 20; i < 40; ++i) ASSERT_THAT(Spawn(0, std::to_string(i)), IsOk());

  ASSERT_THAT(peer(1).node->Drain(kPatience), IsOk());
  ASSERT_TRUE(running_->Await(40));
  EXPECT_EQ(CountOn("node-1"), pinned);
  ASSERT_THAT(peer(1).node->Leave(), IsOk());

  size_t free = 0;
  for (int i = 0; i < 40; ++i) free += Spawn(0, std::to_string(i)).ok() ? 1 : 0;
  EXPECT_EQ(free, pinned);
}

TEST_F(NamedActorsTest, ANodeWithoutRelocationStoresNoActor) {
  Join([](NodeOptions& options) { options.disable_relocation = true; });
  SpawnMany(3);

  ASSERT_THAT(peer(0).node->Leave(), IsOk());
  Join();

  EXPECT_THAT(room(1, "0").Ask(Describe{}, kPatience), StatusIs(Code::kNotFound));
}

}  // namespace quern::cluster::named_test
