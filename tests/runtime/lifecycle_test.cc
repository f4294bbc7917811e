#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "collecting_logger.h"
#include "life_test_kit.h"
#include "quern/quern.h"
#include "quern/runtime/function_actor.h"
#include "quern/testing/fake_clock.h"

namespace quern::lifecycle_test {
namespace {

using ::testing::ElementsAre;
using testing::FakeClock;
using namespace std::chrono_literals;

struct Ping {};
struct Fail {};
struct SpawnChild {
  std::string name;
};
struct Tick {};
struct Quit {};
struct NapThen {
  Duration how_long;
};
struct NodeApi
    : Protocol<int(Ping), void(Fail), bool(SpawnChild), void(Tick), void(Quit), void(NapThen)> {};

struct Node : Actor<NodeApi> {
  Node(Diary* diary, std::string name) : diary_(diary), name_(std::move(name)) {
    diary_->Write(name_ + " made");
  }
  ~Node() { diary_->Write(name_ + " destroyed"); }
  void OnStart() { diary_->Write(name_ + " started"); }
  void OnStop() { diary_->Write(name_ + " stopped"); }

  int On(const Ping&) { return ++pings_; }
  void On(const Fail&) { throw std::runtime_error("failed"); }
  bool On(const SpawnChild& m, Context& context) {
    return context.Spawn<Node>(m.name, diary_, name_ + "/" + m.name).ok();
  }
  void On(const Tick&) { diary_->Write("tick"); }
  void On(const Quit&, Context& context) { context.Stop(); }
  void On(const NapThen& m, Context& context) {
    diary_->Write(context.Sleep(m.how_long).ok() ? "slept" : "cancelled");
  }

  Diary* diary_;
  std::string name_;
  int pings_ = 0;
};

class LifecycleTest : public ::testing::Test {
 protected:
  void Advance(Duration by) {
    clock_.AdvanceBy(by);
    system_.WaitUntilQuiet();
  }
  Ref<NodeApi> SpawnNode(const std::string& name) {
    auto ref = system_.Spawn<Node>(name, &diary_, name).value();
    system_.WaitUntilQuiet();
    return ref;
  }

  FakeClock clock_;
  CollectingLogger logger_;
  Diary diary_;
  System system_{{.name = "test", .workers = 2, .clock = &clock_, .logger = &logger_}};
};

TEST_F(LifecycleTest, HooksAndDestructorRunAroundTheMessages) {
  auto node = SpawnNode("a");

  EXPECT_EQ(node.Ask(Ping{}).value(), 1);
  node.Stop();
  system_.WaitUntilQuiet();

  EXPECT_THAT(diary_.entries(), ElementsAre("a made", "a started", "a stopped", "a destroyed"));
  EXPECT_EQ(node.Ask(Ping{}).status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(LifecycleTest, AStopOfTheSystemStopsAllActors) {
  auto node = SpawnNode("a");
  EXPECT_TRUE(node.Ask(SpawnChild{"b"}).value());

  system_.Stop();

  EXPECT_EQ(diary_.entries().back(), "a destroyed");
  EXPECT_EQ(system_.Spawn<Node>("c", &diary_, "c").status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(LifecycleTest, NamesAreValidatedAndUniqueAmongLivingActors) {
  auto node = SpawnNode("a");

  EXPECT_EQ(system_.Spawn<Node>("a", &diary_, "a").status().code(),
            absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(system_.Spawn<Node>("", &diary_, "").status().code(),
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(system_.Spawn<Node>("x/y", &diary_, "").status().code(),
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(system_.Spawn<Node>(std::string(256, 'x'), &diary_, "").status().code(),
            absl::StatusCode::kInvalidArgument);
  node.Tell(Quit{});
  system_.WaitUntilQuiet();
  EXPECT_TRUE(system_.Spawn<Node>("a", &diary_, "a").ok());
}

TEST_F(LifecycleTest, AFailedActorRestartsAfterAPauseAndKeepsItsMailbox) {
  auto node = SpawnNode("a");
  EXPECT_EQ(node.Ask(Ping{}).value(), 1);

  node.Tell(Fail{});
  node.Tell(Tick{});
  system_.WaitUntilQuiet();
  EXPECT_THAT(diary_.entries(), ElementsAre("a made", "a started", "a destroyed"));

  Advance(49ms);
  EXPECT_EQ(diary_.entries().size(), 3u);
  Advance(1ms);
  EXPECT_THAT(diary_.entries(),
              ElementsAre("a made", "a started", "a destroyed", "a made", "a started", "tick"));
  EXPECT_EQ(node.Ask(Ping{}).value(), 1);  // a new object
}

TEST_F(LifecycleTest, ThePauseDoublesWithEachFailure) {
  auto node = SpawnNode("a");
  node.Tell(Fail{});
  system_.WaitUntilQuiet();
  Advance(50ms);
  node.Tell(Fail{});
  system_.WaitUntilQuiet();
  Advance(99ms);
  EXPECT_EQ(diary_.entries().back(), "a destroyed");
  Advance(1ms);

  EXPECT_EQ(diary_.entries().back(), "a started");
}

TEST_F(LifecycleTest, TooManyFailuresWithinAMinuteStopTheActor) {
  auto node = SpawnNode("a");
  // The pauses: 50, 100, 200, .. 12800, 25600 ms: ten of them take 51.15 s.
  for (int i = 0; i < 10; ++i) {
    node.Tell(Fail{});
    system_.WaitUntilQuiet();
    Advance(50ms * (1 << i));
    EXPECT_EQ(node.Ask(Ping{}).value(), 1);
  }

  node.Tell(Fail{});
  system_.WaitUntilQuiet();

  EXPECT_EQ(logger_.Count("actor failed and stops"), 1u);
  EXPECT_EQ(node.Tell(Tick{}), TellResult::kStopped);
}

TEST_F(LifecycleTest, DirectiveStopStopsTheActorAtOnce) {
  auto node = system_.Spawn<Node>({.supervisor = Directive::kStop}, "a", &diary_, "a").value();
  node.Tell(Fail{});
  node.Tell(Tick{});
  system_.WaitUntilQuiet();

  EXPECT_THAT(diary_.entries(), ElementsAre("a made", "a started", "a destroyed"));
  EXPECT_EQ(system_.dead_letters(), 1u);
}

TEST_F(LifecycleTest, AStopCancelsASleepingHandlerAndDropsTheMailbox) {
  auto node = SpawnNode("a");
  node.Tell(NapThen{1h});
  node.Tell(Tick{});
  node.Tell(Tick{});
  system_.WaitUntilQuiet();

  node.Stop();
  system_.WaitUntilQuiet();

  EXPECT_THAT(diary_.entries(),
              ElementsAre("a made", "a started", "cancelled", "a stopped", "a destroyed"));
  EXPECT_EQ(system_.dead_letters(), 2u);
  EXPECT_EQ(logger_.Count("message not delivered"), 1u);  // one group, one line
}

TEST_F(LifecycleTest, SleepFollowsTheClock) {
  auto node = SpawnNode("a");
  node.Tell(NapThen{10ms});
  system_.WaitUntilQuiet();
  Advance(9ms);
  EXPECT_EQ(diary_.entries().size(), 2u);
  Advance(1ms);

  EXPECT_EQ(diary_.entries().back(), "slept");
}

struct TickerApi : Protocol<void(Tick), int(Ping), bool(Quit)> {};
struct Ticker : Actor<TickerApi> {
  void On(const Tick&) { ++ticks_; }
  int On(const Ping&) { return ticks_; }
  bool On(const Quit&) { return Cancel(every_); }
  TimerId every_ = Every(100ms, Tick{});
  TimerId once_ = After(50ms, Tick{});
  Ref<TickerApi> self_ = Self();
  int ticks_ = 0;
};

TEST_F(LifecycleTest, TimersMayBeStartedInMemberInitialisers) {
  auto ticker = system_.Spawn<Ticker>("ticker").value();
  system_.WaitUntilQuiet();
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 0);
  Advance(50ms);
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 1);
  Advance(50ms);
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 2);
  Advance(1s);  // the ticks that were missed are left out
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 3);
  Advance(100ms);
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 4);

  EXPECT_TRUE(ticker.Ask(Quit{}).value());
  EXPECT_FALSE(ticker.Ask(Quit{}).value());
  Advance(1s);
  EXPECT_EQ(ticker.Ask(Ping{}).value(), 4);
}

TEST(ActorObjectTest, AnActorObjectWorksOutsideASystem) {
  Ticker ticker;

  ticker.On(Tick{});

  EXPECT_EQ(ticker.On(Ping{}), 1);
  EXPECT_FALSE(static_cast<bool>(ticker.self_));
}

TEST_F(LifecycleTest, AnActorWithMoveOnlyArgumentsStopsInsteadOfRestarting) {
  struct Owner : Actor<TickerApi> {
    explicit Owner(std::unique_ptr<int> value) : value_(std::move(value)) {}
    void On(const Tick&) { throw 1; }
    int On(const Ping&) { return *value_; }
    bool On(const Quit&) { return true; }
    std::unique_ptr<int> value_;
  };
  auto owner = system_.Spawn<Owner>("owner", std::make_unique<int>(7)).value();
  EXPECT_EQ(owner.Ask(Ping{}).value(), 7);

  owner.Tell(Tick{});
  system_.WaitUntilQuiet();

  EXPECT_EQ(owner.Tell(Tick{}), TellResult::kStopped);
  EXPECT_EQ(logger_.Count("because an argument of its constructor cannot be copied"), 1u);
}

TEST_F(LifecycleTest, TheNameIsFreeWhenActorStoppedIsPublished) {
  std::vector<absl::StatusCode> spawned;
  const auto again = system_.events().Subscribe<ActorStopped>([&](const ActorStopped& event) {
    if (spawned.size() == 2) return;
    spawned.push_back(system_.Spawn<Node>("a", &diary_, std::string("next")).status().code());
    (void)system_.Kill(event.path);
  });
  ASSERT_TRUE(again.ok());

  SpawnNode("a").Stop();
  system_.WaitUntilQuiet();

  EXPECT_THAT(spawned, ElementsAre(absl::StatusCode::kOk, absl::StatusCode::kOk));
  EXPECT_TRUE(absl::IsNotFound(system_.Find<NodeApi>("/a").status()));
  EXPECT_TRUE(system_.Spawn<Node>("a", &diary_, std::string("last")).ok());
}

TEST_F(LifecycleTest, FindAndSpawnAgreeWhetherANameIsTaken) {
  struct Leaving : Actor<TickerApi> {
    explicit Leaving(std::function<void()> last_act) : last_act_(std::move(last_act)) {}
    ~Leaving() { last_act_(); }
    void On(const Tick&) {}
    int On(const Ping&) { return 0; }
    bool On(const Quit&) { return true; }
    std::function<void()> last_act_;
  };
  bool found = false;
  Status spawned;
  const std::function<void()> look = [&] {
    found = system_.Find<TickerApi>("/a").ok();
    spawned = system_.Spawn<Leaving>("a", [] {}).status();
  };

  const auto leaving = system_.Spawn<Leaving>("a", look).value();
  system_.WaitUntilQuiet();  // one that has not begun has no object to destroy
  leaving.Stop();
  system_.WaitUntilQuiet();

  EXPECT_TRUE(found);
  EXPECT_EQ(spawned.code(), absl::StatusCode::kAlreadyExists);
  EXPECT_THAT(spawned.ToString(), ::testing::HasSubstr("still stopping; StopAndWait()"));
}

struct Act {
  std::function<Status(Context&)> what;
};
struct RunnerApi : Protocol<void(Act)> {};
struct Runner : Actor<RunnerApi> {
  Status On(const Act& m, Context& context) { return m.what(context); }
};

// Asks its parent in one of its hooks.
struct Dependent : Actor<RunnerApi> {
  enum Hook { kStart, kStop };
  Dependent(Hook hook, Ref<RunnerApi> parent, Status* heard)
      : hook_(hook), parent_(std::move(parent)), heard_(heard) {}
  Status OnStart() { return hook_ == kStart ? AskParent() : absl::OkStatus(); }
  void OnStop() {
    if (hook_ == kStop) (void)AskParent();
  }
  Status On(const Act& m, Context& context) { return m.what(context); }
  Status AskParent() {
    return *heard_ = parent_.Ask(Act{[](Context&) { return absl::OkStatus(); }}, 1h);
  }
  const Hook hook_;
  const Ref<RunnerApi> parent_;
  Status* const heard_;
};

TEST_F(LifecycleTest, AnAskOfAChildWhoseOnStartAsksTheParentFailsAtOnce) {
  for (const bool child_first : {false, true}) {
    auto parent = system_.Spawn<Runner>(child_first ? "a" : "b").value();
    Status heard = absl::UnknownError("not asked");
    Status asked;
    auto done = parent.AskAsync(
        Act{[&](Context& context) {
          auto child = context.Spawn<Dependent>("child", Dependent::kStart, parent, &heard).value();
          if (child_first) (void)context.Sleep(1ms);
          asked = child.Ask(Act{}, 1h);
          return absl::OkStatus();
        }},
        2h);
    system_.WaitUntilQuiet();
    Advance(1ms);
    Advance(1h);

    EXPECT_TRUE(done.Await().ok());
    EXPECT_EQ(ReasonOf(asked), Reason::kAskCycle) << asked;
    EXPECT_TRUE(heard.ok()) << heard;
  }
}

TEST_F(LifecycleTest, AnAskInOnStopOfAParentThatWaitsForTheStopFailsAtOnce) {
  auto parent = system_.Spawn<Runner>("a").value();
  Status heard;
  Status stopped = absl::UnknownError("not asked");
  auto done = parent.AskAsync(
      Act{[&](Context& context) {
        auto child = context.Spawn<Dependent>("child", Dependent::kStop, parent, &heard).value();
        (void)child.Ask(Act{[](Context&) { return absl::OkStatus(); }});
        stopped = child.StopAndWait(1h);
        return absl::OkStatus();
      }},
      2h);
  system_.WaitUntilQuiet();
  Advance(1h);

  EXPECT_TRUE(done.Await().ok());
  EXPECT_TRUE(stopped.ok()) << stopped;
  EXPECT_EQ(ReasonOf(heard), Reason::kAskCycle) << heard;
}

// Spawns, in its OnStart, a descendant whose OnStop asks the top of the tree.
struct Ancestor : Actor<RunnerApi> {
  Ancestor(int levels, Ref<RunnerApi> top, Status* heard)
      : levels_(levels), top_(std::move(top)), heard_(heard) {}
  Status OnStart(Context& context) {
    const Ref<RunnerApi> top = top_ ? top_ : Ref<RunnerApi>(Self());
    return levels_ > 1 ? context.Spawn<Ancestor>("child", levels_ - 1, top, heard_).status()
                       : context.Spawn<Dependent>("child", Dependent::kStop, top, heard_).status();
  }
  Status On(const Act& m, Context& context) { return m.what(context); }
  const int levels_;
  const Ref<RunnerApi> top_;
  Status* const heard_;
};

TEST_F(LifecycleTest, AnAskInOnStopOfAnAncestorThatRestartsOrStopsFailsAtOnce) {
  for (const int levels : {1, 2}) {
    Status heard;
    auto top = system_.SpawnUnnamed<Ancestor>(levels, Ref<RunnerApi>(), &heard).value();
    system_.WaitUntilQuiet();

    top.Tell(Act{[](Context&) -> Status { throw std::runtime_error("fails"); }});
    system_.WaitUntilQuiet();
    Advance(1min);  // the pause before the restart
    const Status at_restart = std::exchange(heard, absl::OkStatus());
    top.Stop();
    system_.WaitUntilQuiet();
    const Status at_stop = heard;
    Advance(2h);

    EXPECT_EQ(ReasonOf(at_restart), Reason::kAskCycle) << at_restart;
    EXPECT_EQ(ReasonOf(at_stop), Reason::kAskCycle) << at_stop;
  }
}

TEST_F(LifecycleTest, AChildThatStopsAloneMayAskItsParentInOnStop) {
  Status heard = absl::UnknownError("not asked");
  auto top = system_.Spawn<Ancestor>("top", 1, Ref<RunnerApi>(), &heard).value();
  system_.WaitUntilQuiet();

  system_.Find<RunnerApi>("/top/child").value().Stop();
  system_.WaitUntilQuiet();

  EXPECT_TRUE(heard.ok()) << heard;
}

TEST_F(LifecycleTest, StopAndWaitFailsAtOnceIfOnStopAsksTheCaller) {
  auto parent = system_.Spawn<Runner>("a").value();
  Status heard = absl::UnknownError("not asked");
  Status stopped;
  auto done = parent.AskAsync(
      Act{[&](Context& context) {
        auto child = context.Spawn<Dependent>("child", Dependent::kStop, parent, &heard).value();
        (void)child.Ask(Act{[](Context&) { return absl::OkStatus(); }});
        child.Stop();
        (void)context.Sleep(1ms);
        stopped = child.StopAndWait(1h);
        return absl::OkStatus();
      }},
      2h);
  system_.WaitUntilQuiet();
  Advance(1ms);
  Advance(1h);

  EXPECT_TRUE(done.Await().ok());
  EXPECT_EQ(ReasonOf(stopped), Reason::kAskCycle) << stopped;
  EXPECT_TRUE(heard.ok()) << heard;
}

TEST(StopInOnStartTest, NoMessageIsHandledAfterwards) {
  struct HelloApi : Protocol<bool(int)> {};
  struct Leaver : Actor<HelloApi> {
    void OnStart(Context& context) { context.Stop(); }
    bool On(int) { return true; }
  };
  System system({.name = "test", .workers = 1});

  // On one worker, the child starts once this handler waits, with the message in its mailbox.
  Status answer;
  auto parent = SpawnFunction<HelloApi>(system, "parent", [&](int, Context& context) {
    answer = context.Spawn<Leaver>("leaver").value().Ask(1).status();
    return true;
  });
  ASSERT_TRUE(parent.value().Ask(1).ok());

  EXPECT_TRUE(absl::IsUnavailable(answer)) << answer;
}

}  // namespace
}  // namespace quern::lifecycle_test
