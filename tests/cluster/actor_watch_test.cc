// Watches between two nodes, over a network that loses messages, in virtual time.

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "actors/actor_watchers.h"
#include "actors/actor_watches.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/limits.h"
#include "quern/runtime/random.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using remoting::PeerAddress;
using remoting::SystemBody;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

const PeerAddress kWatching{"127.0.0.1:1", {1}};
const PeerAddress kWatched{"127.0.0.1:2", {2}};

// The actors of the watched node.
class Actors : public ActorPort {
 public:
  explicit Actors(std::set<std::string> living) : living_(std::move(living)) {}

  StatusOr<bool> AwaitEnd(std::string_view actor, uint64_t watcher,
                          std::function<void()> on_end) override {
    if (!living_.contains(std::string(actor))) return false;
    awaited_[{std::string(actor), watcher}] = std::move(on_end);
    return true;
  }
  void ForgetEnd(std::string_view actor, uint64_t watcher) override {
    awaited_.erase({std::string(actor), watcher});
  }

  void Start(const std::string& actor) { living_.insert(actor); }
  void End(const std::string& actor) {
    living_.erase(actor);
    for (auto it = awaited_.begin(); it != awaited_.end();) {
      if (it->first.first != actor) {
        ++it;
        continue;
      }
      const std::function<void()> on_end = std::move(it->second);
      it = awaited_.erase(it);
      on_end();
    }
  }
  size_t awaited() const { return awaited_.size(); }

 private:
  std::set<std::string> living_;
  std::map<std::pair<std::string, uint64_t>, std::function<void()>> awaited_;
};

// Two nodes: actors of one watch those of the other.
class World {
 public:
  // With `loses`, a third of all messages are lost.
  explicit World(bool loses = false, uint64_t seed = 1)
      : random_(SeededRandom(seed)), loses_(loses) {}

  struct Recorded {
    std::shared_ptr<const ActorWatch> watch;
    std::shared_ptr<std::vector<std::string>> events;
  };
  // Begins a watch and records what is reported to it.
  Recorded Watch(const std::string& actor) {
    auto events = std::make_shared<std::vector<std::string>>();
    auto watch = std::make_shared<ActorWatch>();
    watch->on_begun = [events](const Status& begun) {
      events->push_back(begun.ok() ? "begun" : std::string(begun.message()));
    };
    watch->on_ended = [events](bool node_lost) { events->push_back(node_lost ? "lost" : "ended"); };
    watches.Watch(AddressOf(actor), watch);
    return {watch, events};
  }
  static std::string AddressOf(const std::string& actor) {
    return ActorAddress{kWatched, actor}.ToString();
  }

  testing::VirtualTime time;

 private:
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time.NewExecutor();
  const std::unique_ptr<Random> random_;
  const bool loses_;

 public:
  bool reachable = true;
  bool is_member = true;
  Actors actors{{".1/a", ".2/b"}};
  ActorWatches watches{Calls(), [this](const remoting::ProcessId&) { return is_member; },
                       *executor_};
  ActorWatchers watchers{actors, Calls(),
                         [this](Executor::Closure closure) { executor_->Post(std::move(closure)); },
                         *executor_, 100};

 private:
  // Carries a call to the other node and its answer back. A lost message looks like a timeout.
  CallPeer Calls() {
    return [this](const PeerAddress& to, const SystemBody& body,
                  const std::function<void(StatusOr<SystemBody>)>& done) {
      const Status timeout = absl::DeadlineExceededError("no reply");
      if (!reachable) {
        executor_->PostAfter(10ms, [done] { done(absl::UnavailableError("refused")); });
        return;
      }
      if (Loses()) return void(executor_->PostAfter(5s, [done, timeout] { done(timeout); }));
      executor_->PostAfter(1ms, [this, to, body, done, timeout] {
        const StatusOr<SystemBody> answer = to == kWatched ? AtWatched(body) : AtWatching(body);
        const bool lost = Loses();
        executor_->PostAfter(lost ? 5s : 1ms, [=] { lost ? done(timeout) : done(answer); });
      });
    };
  }
  bool Loses() { return loses_ && random_->Below(3) == 0; }

  StatusOr<SystemBody> AtWatched(const SystemBody& body) {
    const StatusOr<WatchOrder> order = ReadWatchOrder(body);
    if (!order.ok()) return order.status();
    const StatusOr<WatchState> state = watchers.OnOrder(kWatching, *order);
    if (!state.ok()) return state.status();
    return ToBody(*state);
  }
  StatusOr<SystemBody> AtWatching(const SystemBody& body) {
    const StatusOr<std::vector<std::string>> ended = ReadEnded(body);
    if (!ended.ok()) return ended.status();
    watches.OnEnded(kWatched.process_id, *ended);
    return EndedReply();
  }
};

TEST(ActorWatchTest, TheEndIsReportedToEachWatchOnce) {
  World world;
  const auto first = world.Watch(".1/a");
  const auto second = world.Watch(".1/a");
  const auto other = world.Watch(".2/b");
  world.time.RunFor(1s);
  EXPECT_EQ(world.actors.awaited(), 2u);

  world.actors.End(".1/a");
  world.time.RunFor(10s);

  EXPECT_THAT(*first.events, ElementsAre("begun", "ended"));
  EXPECT_THAT(*second.events, ElementsAre("begun", "ended"));
  EXPECT_THAT(*other.events, ElementsAre("begun"));
}

TEST(ActorWatchTest, AnActorThatHasEndedEndsTheWatchAtOnce) {
  World world;
  const auto late = world.Watch(".3/c");
  world.time.RunFor(1s);

  EXPECT_THAT(*late.events, ElementsAre("begun", "ended"));
}

TEST(ActorWatchTest, LostMessagesLoseNoEnd) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    World world(/*loses=*/true, seed);
    const auto watch = world.Watch(".1/a");
    world.time.RunFor(std::chrono::milliseconds(SeededRandom(seed)->Below(20'000)));

    world.actors.End(".1/a");
    world.time.RunFor(10min);

    EXPECT_THAT(*watch.events, ElementsAre("begun", "ended")) << "seed " << seed;
    EXPECT_EQ(world.actors.awaited(), 0u) << "seed " << seed;
  }
}

TEST(ActorWatchTest, ALostNodeEndsItsWatches) {
  World world;
  const auto watch = world.Watch(".1/a");
  world.time.RunFor(1s);

  world.watches.ForgetProcess(kWatched.process_id);
  world.actors.End(".1/a");
  world.time.RunFor(1min);

  EXPECT_THAT(*watch.events, ElementsAre("begun", "lost"));
}

TEST(ActorWatchTest, ARenewalRestoresWatchesThatTheOtherNodeHasForgotten) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world(/*loses=*/true, seed);
    const auto earlier = world.Watch(".1/a");
    const auto later = world.Watch(".2/b");
    world.time.RunFor(5min);
    world.watchers.ForgetProcess(kWatching.process_id);
    world.actors.End(".1/a");

    world.watches.Renew(kWatched.process_id);
    world.time.RunFor(5min);
    EXPECT_THAT(*earlier.events, ElementsAre("begun", "ended")) << "seed " << seed;
    EXPECT_THAT(*later.events, ElementsAre("begun")) << "seed " << seed;
    world.actors.End(".2/b");
    world.time.RunFor(5min);

    EXPECT_THAT(*later.events, ElementsAre("begun", "ended")) << "seed " << seed;
    EXPECT_FALSE(world.watches.Has(kWatched.process_id) ||
                 world.watchers.Has(kWatching.process_id));
  }
}

TEST(ActorWatchTest, AnUnknownNodeThatCannotBeReachedIsLost) {
  World world;
  world.reachable = world.is_member = false;
  const auto watch = world.Watch(".1/a");
  world.time.RunFor(1min);

  EXPECT_THAT(*watch.events, ElementsAre("begun", "lost"));
}

TEST(ActorWatchTest, AMemberThatCannotBeReachedIsAskedAgain) {
  World world;
  world.reachable = false;
  const auto watch = world.Watch(".1/a");
  world.time.RunFor(1min);
  EXPECT_THAT(*watch.events, IsEmpty());

  world.reachable = true;
  world.time.RunFor(5s);

  EXPECT_THAT(*watch.events, ElementsAre("begun"));
}

TEST(ActorWatchTest, AWatchCanEndBeforeTheActor) {
  World world;
  const auto watch = world.Watch(".1/a");
  world.time.RunFor(1s);

  world.watches.Unwatch(World::AddressOf(".1/a"), watch.watch);
  world.time.RunFor(1s);
  EXPECT_EQ(world.actors.awaited(), 0u);
  world.actors.End(".1/a");
  world.time.RunFor(1min);

  EXPECT_THAT(*watch.events, ElementsAre("begun"));
}

TEST(ActorWatchTest, ANodeThatHasLeftEndsItsWatchesAndBeginsNone) {
  World world;
  const auto watch = world.Watch(".1/a");
  world.time.RunFor(1s);

  world.watches.Stop();
  world.watchers.ForgetProcess(kWatching.process_id);
  const auto late = world.Watch(".2/b");

  EXPECT_THAT(*watch.events, ElementsAre("begun", "lost"));
  EXPECT_THAT(*late.events, ElementsAre(HasSubstr("has left its cluster")));
  EXPECT_EQ(world.actors.awaited(), 0u);
}

TEST(ActorWatchTest, EachSideBoundsTheNumberOfWatches) {
  World world;
  for (size_t i = 0; i < kWatchesPerPeerMax; ++i) {
    const std::string actor = "." + std::to_string(i + 1) + "/a";
    world.actors.Start(actor);
    ASSERT_EQ(world.watchers.OnOrder(kWatching, {.actor = actor}).value(), WatchState::kWatched);
  }
  EXPECT_EQ(world.watchers.OnOrder(kWatching, {.actor = ".900000/a"}).value(),
            WatchState::kTooMany);
  world.reachable = false;
  for (size_t i = 0; i < kWatchesPerPeerMax; ++i) {
    (void)world.Watch("." + std::to_string(i + 1) + "/a");
  }
  EXPECT_THAT(*world.Watch(".900000/a").events, ElementsAre(HasSubstr("the maximum")));
}

}  // namespace
}  // namespace quern::cluster
