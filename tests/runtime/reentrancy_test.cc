#include "quern/runtime/reentrancy.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <absl/strings/str_cat.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "quern/quern.h"
#include "quern/testing/fake_clock.h"
#include "test_size.h"

namespace quern::reentrancy_test {
namespace {

using ::testing::ElementsAre;
using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// The events of a test, in order. Thread-safe.
class EventLog {
 public:
  void Add(std::string line) {
    absl::MutexLock lock(&mutex_);
    lines_.push_back(std::move(line));
  }
  std::vector<std::string> lines() const {
    absl::MutexLock lock(&mutex_);
    return lines_;
  }

 private:
  mutable absl::Mutex mutex_;
  std::vector<std::string> lines_;
};

struct Call {
  std::function<int(Context&)> body;
};
struct Nap {
  int number = 0;
  Duration how_long{};
};
struct TestApi : Protocol<int(Call), int(Nap)> {};

struct TestActor : Actor<TestApi> {
  explicit TestActor(EventLog* event_log) : events_(event_log) {}
  ~TestActor() { events_->Add("destroyed"); }
  void OnStop() { events_->Add("stopped"); }
  int On(const Call& m, Context& context) { return m.body(context); }
  StatusOr<int> On(const Nap& m, Context& context) {
    if (Status slept = context.Sleep(m.how_long); !slept.ok()) return slept;
    return m.number;
  }
  EventLog* events_;
};

class ReentrancyTest : public ::testing::Test {
 protected:
  Ref<TestApi> Spawn(const std::string& name, Reentrancy reentrancy, uint32_t asks_max = 0,
                     EventLog* event_log = nullptr) {
    SpawnOptions options;
    options.reentrancy = reentrancy;
    options.asks_in_flight_max = asks_max;
    return system_.Spawn<TestActor>(options, name, event_log == nullptr ? &others_ : event_log)
        .value();
  }
  void Pass(Duration time) {
    for (Duration passed{}; passed < time; passed += 10ms) {
      system_.WaitUntilQuiet();
      clock_.AdvanceBy(10ms);
    }
    system_.WaitUntilQuiet();
  }
  // Returns a message that makes its receiver ask `target` to sleep, and record begin and end.
  Call AskNap(const Ref<TestApi>& target, int number, Duration how_long, AskOptions options = {}) {
    return Call{[this, target, number, how_long, options](Context&) mutable {
      events_.Add(absl::StrCat("begin ", number));
      options.timeout = 1h;
      const StatusOr<int> reply = target.Ask(Nap{number, how_long}, options);
      events_.Add(reply.ok()
                      ? absl::StrCat("end ", number)
                      : absl::StrCat(std::string(absl::StatusCodeToString(reply.status().code())),
                                     " ", number));
      return number;
    }};
  }
  Call Note(std::string line) {
    return Call{[this, line](Context&) {
      events_.Add(line);
      return 0;
    }};
  }

  EventLog events_;
  EventLog others_;
  FakeClock clock_;
  System system_{{.name = "test", .workers = 2, .clock = &clock_}};
  Ref<TestApi> slow_ = Spawn("slow", Reentrancy::kOff);
  Ref<TestApi> slower_ = Spawn("slower", Reentrancy::kOff);
};

TEST_F(ReentrancyTest, OffHandlesOneMessageAtATime) {
  auto actor = Spawn("actor", Reentrancy::kOff);

  actor.Tell(AskNap(slow_, 1, 50ms));
  actor.Tell(Note("next"));
  Pass(200ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "end 1", "next"));
}

TEST_F(ReentrancyTest, AllowAllHandlesMoreMessagesWhileAHandlerWaits) {
  auto actor = Spawn("actor", Reentrancy::kAllowAll);

  actor.Tell(AskNap(slow_, 1, 100ms));
  actor.Tell(AskNap(slower_, 2, 50ms));
  actor.Tell(Note("next"));
  Pass(200ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "begin 2", "next", "end 2", "end 1"));
}

TEST_F(ReentrancyTest, TwoActorsCanAskEachOther) {
  auto a = Spawn("a", Reentrancy::kAllowAll);
  auto b = Spawn("b", Reentrancy::kAllowAll);
  const auto ask_back = [](Ref<TestApi> from, Ref<TestApi> to) {
    return Call{[from, to](Context&) {
      return to
          .Ask(Call{[from](Context&) {
                 return from.Ask(Call{[](Context&) { return 7; }}, 1h).value_or(-1);
               }},
               1h)
          .value_or(-2);
    }};
  };

  Pending<int> one = a.AskAsync(ask_back(a, b), 1h);
  Pending<int> two = b.AskAsync(ask_back(b, a), 1h);

  EXPECT_EQ(one.Await().value(), 7);
  EXPECT_EQ(two.Await().value(), 7);
}

TEST_F(ReentrancyTest, AnActorCanAskItselfOnlyWithAllowAll) {
  auto open = Spawn("open", Reentrancy::kAllowAll);
  auto stash = Spawn("stash", Reentrancy::kStash);
  const auto ask_self = [](Ref<TestApi> self) {
    return Call{[self](Context&) {
      const auto reply = self.Ask(Call{[](Context&) { return 7; }}, 1h);
      return reply.ok() ? *reply : -static_cast<int>(ReasonOf(reply.status()));
    }};
  };

  EXPECT_EQ(open.Ask(ask_self(open), 1h).value(), 7);
  EXPECT_EQ(stash.Ask(ask_self(stash), 1h).value(), -static_cast<int>(Reason::kAskCycle));
}

TEST_F(ReentrancyTest, StashKeepsMessagesInOrderUntilTheAskEnds) {
  auto actor = Spawn("actor", Reentrancy::kStash);

  actor.Tell(AskNap(slow_, 1, 50ms));
  for (const char* line : {"a", "b", "c"}) actor.Tell(Note(line));
  Pass(200ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "end 1", "a", "b", "c"));
}

TEST_F(ReentrancyTest, OneAskCanAllowMoreMessagesInAStashingActor) {
  auto actor = Spawn("actor", Reentrancy::kStash);

  actor.Tell(AskNap(slow_, 1, 50ms, {.reentrancy = Reentrancy::kAllowAll}));
  actor.Tell(Note("next"));
  Pass(200ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "next", "end 1"));
}

TEST_F(ReentrancyTest, OneAskCanStashMessagesInAReentrantActor) {
  auto actor = Spawn("actor", Reentrancy::kAllowAll);

  actor.Tell(AskNap(slow_, 1, 50ms));
  actor.Tell(AskNap(slower_, 2, 100ms, {.reentrancy = Reentrancy::kStash}));
  actor.Tell(Note("next"));
  Pass(300ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "begin 2", "end 1", "end 2", "next"));
}

TEST_F(ReentrancyTest, OneAskCannotAllowMoreMessagesIfReentrancyIsOff) {
  auto actor = Spawn("actor", Reentrancy::kOff);

  actor.Tell(AskNap(slow_, 1, 50ms, {.reentrancy = Reentrancy::kAllowAll}));
  Pass(100ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "FAILED_PRECONDITION 1"));
}

TEST_F(ReentrancyTest, TheNumberOfAsksInFlightIsLimited) {
  auto actor = Spawn("actor", Reentrancy::kOff, /*asks_max=*/2);

  const int refused = actor
                          .Ask(Call{[&](Context&) {
                                 Pending<int> one = slow_.AskAsync(Nap{1, 1h}, 2h);
                                 Pending<int> two = slow_.AskAsync(Nap{2, 1h}, 2h);
                                 const Status three = slow_.Ask(Nap{3, 1h}, 2h).status();
                                 EXPECT_EQ(three.code(), absl::StatusCode::kResourceExhausted);
                                 EXPECT_THAT(std::string(three.message()),
                                             HasSubstr("/actor has 2 asks in flight already"));
                                 one.Cancel();  // frees its slot
                                 Pending<int> four = slower_.AskAsync(Nap{4, 0ms}, 2h);
                                 EXPECT_EQ(four.Await().value(), 4);  // and so does an answer
                                 Pending<int> five = slower_.AskAsync(Nap{5, 1h}, 2h);
                                 EXPECT_FALSE(five.ready());
                                 return 1;
                               }},
                               1h)
                          .value();

  EXPECT_EQ(refused, 1);
}

// Each function ends two asks whose replies never come, or come later.
std::vector<std::pair<std::string, std::function<void(const Ref<TestApi>&)>>> WaysToEndAsks() {
  const auto ask = [](const Ref<TestApi>& of) { return of.AskAsync(Nap{1, 1h}, 2h); };
  return {
      {"dropped", [=](const Ref<TestApi>& of) { auto both = std::pair(ask(of), ask(of)); }},
      {"moved from",
       [=](const Ref<TestApi>& of) {
         Pending<int> one = ask(of);
         one = ask(of);
         const Pending<int> last = std::move(one);
       }},
      {"cancelled",
       [=](const Ref<TestApi>& of) {
         for (int i = 0; i < 2; ++i) ask(of).Cancel();
       }},
      {"timed out",
       [](const Ref<TestApi>& of) {
         auto both = std::pair(of.AskAsync(Nap{1, 1h}, 10ms), of.AskAsync(Nap{1, 1h}, 10ms));
         (void)AwaitAll(both.first, both.second);
       }},
      {"the slower of two",
       [](const Ref<TestApi>& of) {
         std::vector<Pending<int>> asked;
         asked.push_back(of.AskAsync(Nap{1, 10ms}, 2h));
         asked.push_back(of.AskAsync(Nap{2, 1h}, 2h));
         EXPECT_EQ(AwaitAny(asked).result.value(), 1);
       }},
      {"an exception",
       [=](const Ref<TestApi>& of) {
         const auto both = std::pair(ask(of), ask(of));
         throw std::runtime_error("between AskAsync and Await");
       }},
  };
}

TEST_F(ReentrancyTest, EveryWayToEndAnAskFreesItsSlot) {
  int number = 0;
  for (const auto& [way, end_asks] : WaysToEndAsks()) {
    SCOPED_TRACE(way);
    const std::string mark = std::to_string(++number);
    auto actor = Spawn("actor" + mark, Reentrancy::kOff, /*asks_max=*/2);
    const auto slow = Spawn("slow" + mark, Reentrancy::kOff);
    const auto quick = Spawn("quick" + mark, Reentrancy::kOff);
    actor.Tell(Call{[&slow, &end_asks = end_asks](Context&) {
      end_asks(slow);
      return 0;
    }});
    Pass(100ms);

    std::vector<Status> asked;
    actor.Tell(Call{[&](Context&) {
      Pending<int> one = quick.AskAsync(Nap{1, 0ms}, 1h);
      asked.push_back(quick.Ask(Nap{2, 0ms}, 1h).status());
      asked.push_back(one.Await().status());
      return 0;
    }});
    Pass(100ms);

    EXPECT_THAT(asked, ElementsAre(absl::OkStatus(), absl::OkStatus()));
  }
}

TEST_F(ReentrancyTest, AStopCancelsAllHandlersBeforeItRunsOnStop) {
  auto actor = Spawn("actor", Reentrancy::kAllowAll, 0, &events_);
  actor.Tell(AskNap(slow_, 1, 1h));
  actor.Tell(AskNap(slower_, 2, 1h));
  system_.WaitUntilQuiet();

  actor.Stop();
  system_.WaitUntilQuiet();

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "begin 2", "CANCELLED 1", "CANCELLED 2",
                                           "stopped", "destroyed"));
  EXPECT_EQ(actor.Tell(Note("late")), TellResult::kStopped);
}

TEST_F(ReentrancyTest, AFailureCancelsTheOtherHandlersBeforeTheRestart) {
  auto actor = Spawn("actor", Reentrancy::kAllowAll, 0, &events_);
  actor.Tell(AskNap(slow_, 1, 1h));
  system_.WaitUntilQuiet();

  actor.Tell(Call{[](Context&) -> int { throw std::runtime_error("boom"); }});
  actor.Tell(Note("after"));
  system_.WaitUntilQuiet();
  const std::vector<std::string> before = events_.lines();
  Pass(100ms);

  EXPECT_THAT(before, ElementsAre("begin 1", "CANCELLED 1", "destroyed"));
  EXPECT_EQ(events_.lines().back(), "after");
}

TEST_F(ReentrancyTest, AFailureAfterAWaitCancelsTheOtherHandlersToo) {
  auto actor = Spawn("actor", Reentrancy::kAllowAll, 0, &events_);
  actor.Tell(Call{[&](Context&) -> int {
    (void)slow_.Ask(Nap{1, 50ms}, 1h);
    throw std::runtime_error("boom");
  }});
  actor.Tell(AskNap(slower_, 2, 1h));
  Pass(60ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 2", "CANCELLED 2", "destroyed"));
}

struct Ticking : TestActor {
  explicit Ticking(EventLog* event_log) : TestActor(event_log) {
    Every(20ms, Call{[event_log](Context&) {
            event_log->Add("tick");
            return 0;
          }});
  }
};

TEST_F(ReentrancyTest, TimersTickWhileAHandlerWaits) {
  SpawnOptions options;
  options.reentrancy = Reentrancy::kAllowAll;
  auto actor = system_.Spawn<Ticking>(options, "actor", &events_).value();

  actor.Tell(AskNap(slow_, 1, 50ms));
  Pass(50ms);

  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "tick", "tick", "end 1"));
}

struct AsksInOnStart : TestActor {
  AsksInOnStart(EventLog* event_log, Ref<TestApi> other)
      : TestActor(event_log), other_(std::move(other)) {}
  Status OnStart() {
    return other_.Ask(Call{[self = Self()](Context&) {
                        const auto back = self.Ask(Call{[](Context&) { return 1; }}, 1h);
                        return back.ok() ? *back : -static_cast<int>(ReasonOf(back.status()));
                      }},
                      1h)
                       .value_or(0) == -static_cast<int>(Reason::kAskCycle)
               ? absl::OkStatus()
               : absl::InternalError("no cycle");
  }
  const Ref<TestApi> other_;
};

TEST_F(ReentrancyTest, AnAskBackDuringOnStartIsAlwaysACycle) {
  SpawnOptions options;
  options.reentrancy = Reentrancy::kAllowAll;

  auto actor = system_.Spawn<AsksInOnStart>(options, "actor", &events_, slow_).value();

  EXPECT_EQ(actor.Ask(Call{[](Context&) { return 3; }}).value(), 3);
  EXPECT_THAT(events_.lines(), ElementsAre());
}

TEST_F(ReentrancyTest, AnActorIsNotPassivatedWhileAHandlerWaits) {
  SpawnOptions options;
  options.reentrancy = Reentrancy::kAllowAll;
  options.passivate_after = 100ms;
  auto actor = system_.Spawn<TestActor>(options, "actor", &events_).value();
  actor.Tell(AskNap(slow_, 1, 500ms));
  actor.Tell(Note("next"));

  Pass(510ms);
  const std::vector<std::string> while_waiting = events_.lines();
  Pass(300ms);

  EXPECT_THAT(while_waiting, ElementsAre("begin 1", "next", "end 1"));
  EXPECT_THAT(events_.lines(), ElementsAre("begin 1", "next", "end 1", "stopped", "destroyed"));
}

// Reentrant actors that ask each other at random, and count handlers of one actor that overlap.
struct Work {
  int asks = 0;
};
struct Busy;
struct WorkApi : Protocol<int(Work)> {};
struct Busy : Actor<WorkApi> {
  Busy(std::vector<Ref<WorkApi>>* others, std::atomic<int>* overlaps, std::atomic<int>* handled)
      : others_(others), overlaps_(overlaps), handled_(handled) {}
  ~Busy() {
    if (inside_.load() != 0) ++*overlaps_;
  }
  int On(const Work& m) {
    Enter();
    if (m.asks > 0) {
      auto& other = (*others_)[static_cast<size_t>(m.asks) * 7 % others_->size()];
      Leave();
      (void)other.Ask(Work{m.asks - 1}, 1h);
      Enter();
    }
    Leave();
    ++*handled_;
    return m.asks;
  }
  void Enter() {
    if (inside_.fetch_add(1) != 0) ++*overlaps_;
  }
  void Leave() { inside_.fetch_sub(1); }

  std::vector<Ref<WorkApi>>* others_;
  std::atomic<int>* overlaps_;
  std::atomic<int>* handled_;
  std::atomic<int> inside_{0};
};

TEST(ReentrancySeedsTest, OneHandlerRunsAtATimeAndNothingIsLost) {
  const auto seed = static_cast<uint32_t>(::testing::UnitTest::GetInstance()->random_seed());
  SCOPED_TRACE(absl::StrCat("seed ", seed));
  constexpr int kAsks = Rounds(300, 50);  // per sender
  std::mt19937 dice(seed);
  std::vector<Ref<WorkApi>> actors;
  std::atomic<int> overlaps{0};
  std::atomic<int> handled{0};
  System system({.name = "seeds", .workers = 3});
  SpawnOptions options;
  options.reentrancy = Reentrancy::kAllowAll;
  actors.reserve(8);
  for (int i = 0; i < 8; ++i) {
    actors.push_back(
        system.Spawn<Busy>(options, absl::StrCat("a", i), &actors, &overlaps, &handled).value());
  }

  std::vector<std::thread> senders;
  std::atomic<int> wrong{0};
  for (int s = 0; s < 4; ++s) {
    senders.emplace_back([&, sender_seed = dice()] {
      std::mt19937 own(static_cast<uint32_t>(sender_seed));
      std::vector<Pending<int>> pending;
      std::vector<int> expected;
      for (int i = 0; i < kAsks; ++i) {
        expected.push_back(static_cast<int>(own() % 6));
        pending.push_back(actors[own() % actors.size()].AskAsync(Work{expected.back()}, 1h));
      }
      for (size_t i = 0; i < pending.size(); ++i) {
        if (pending[i].Await().value_or(-1) != expected[i]) ++wrong;
      }
    });
  }
  for (std::thread& sender : senders) sender.join();

  EXPECT_EQ(wrong, 0);
  for (auto& actor : actors) actor.Tell(Work{5});
  system.Stop();
  EXPECT_EQ(overlaps, 0);
}

TEST_F(ReentrancyTest, MessagesUnstashedAfterAWaitAreHandledAtOnce) {
  SpawnOptions options;
  options.stash_capacity = 1;
  options.reentrancy = Reentrancy::kAllowAll;
  auto actor = system_.Spawn<TestActor>(options, "actor", &others_).value();
  bool open = false;

  actor.Tell(Call{[&](Context& context) {
    if (!open) return context.Stash().ok() ? 0 : 1;
    events_.Add("handled");
    return 0;
  }});
  actor.Tell(Call{[&](Context& context) {
    EXPECT_TRUE(slow_.Ask(Nap{1, 50ms}, 1h).ok());
    open = true;
    return static_cast<int>(context.UnstashAll());
  }});
  Pass(200ms);

  EXPECT_THAT(events_.lines(), ElementsAre("handled"));
}

}  // namespace
}  // namespace quern::reentrancy_test
