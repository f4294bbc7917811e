// State::SaveSoon(): handlers continue during a write, and nothing leaves the grain before it.

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manual_store.h"
#include "quern/quern.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/runtime/offload.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::testing::held_saves_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;

struct Add {
  int64_t amount = 1;
};
struct Get {};
struct Play {};   // runs the script of the test
struct Later {};  // is answered by a Deferred
struct TallyApi : Protocol<int64_t(Add), int64_t(Get), int64_t(Play), int64_t(Later)> {
  static constexpr std::string_view kKind = "tally";
};

struct Tally;
struct Scene {
  std::function<StatusOr<int64_t>(Tally&, Context&)> script;
  int handled = 0;
  std::optional<Code> ended;
  std::atomic<int> seen = 0;  // effects outside of the grain
};

struct Tally : Grain<TallyApi> {
  explicit Tally(Scene* its_scene) : scene(its_scene) {}

  StatusOr<int64_t> On(const Add& m) {
    ++scene->handled;
    return total.UpdateSoon([&](int64_t& value) -> StatusOr<int64_t> {
      value += m.amount;
      total.set_mark("adds", total.mark("adds") + 1);
      if (value < 0) return absl::FailedPreconditionError("not enough");
      return value;
    });
  }
  int64_t On(const Get&) { return *total; }
  StatusOr<int64_t> On(const Play&, Context& context) { return scene->script(*this, context); }
  void On(const Later&, Deferred<int64_t> reply) { later = std::move(reply); }
  void OnDeactivate(const Status& why) override { scene->ended = why.code(); }

  Scene* const scene;
  Deferred<int64_t> later;
  State<int64_t> total{this};
};

struct WitnessApi : Protocol<int64_t(Play), int64_t(Add)> {};
struct Witness : Actor<WitnessApi> {
  Witness(Scene* its_scene, bool counts_start) : scene(its_scene) { scene->seen += counts_start; }
  void OnStop() const { ++scene->seen; }
  int64_t On(const Play&) const { return ++scene->seen; }
  // The amounts must be 1, 2, 3 and so on.
  int64_t On(const Add& m) const { return scene->seen += m.amount == scene->seen + 1; }
  Scene* const scene;
};

class HeldSavesTest : public ::testing::Test {
 protected:
  explicit HeldSavesTest(GrainOptions options = {}) {
    store_.held_kind = "tally";
    EXPECT_THAT(system_.Host<Tally>(std::move(options), &scene_), IsOk());
  }

  // Asks without waiting. Answers() shows the result.
  template <typename M>
  void Call(M message, Duration timeout = 1min) {
    AskThen(tally_, message, timeout, [this](const StatusOr<int64_t>& answer) {
      answers_.push_back(answer.ok() ? std::to_string(*answer)
                                     : absl::StatusCodeToString(answer.status().code()));
    });
    system_.RunUntilIdle();
  }
  std::string Answers() {
    system_.RunUntilIdle();
    return absl::StrJoin(std::exchange(answers_, {}), " ");
  }
  std::string Land() {
    store_.Land();
    return Answers();
  }
  std::string Fail(const Status& why) {
    store_.Fail(why);
    return Answers();
  }
  int64_t Stored() {
    system_.Deactivate(tally_).IgnoreError();
    return tally_.Ask(Get{}).value();
  }

  Scene scene_;
  ManualStore store_;
  std::vector<std::string> answers_;
  StepSystem system_{{.system = {.state_store = &store_}}};
  const Ref<TallyApi> tally_ = system_.Grain<TallyApi>("a");
  const Ref<WitnessApi> witness_ = system_.Spawn<Witness>("witness", &scene_, false).value();
};

TEST_F(HeldSavesTest, ChangesDuringAWriteShareTheNextOne) {
  for (int i = 0; i < 4; ++i) Call(Add{});
  EXPECT_EQ(scene_.handled, 4);
  EXPECT_EQ(store_.waiting(), 1U);
  EXPECT_EQ(Answers(), "");

  EXPECT_EQ(Land(), "1");
  EXPECT_EQ(Land(), "2 3 4");

  EXPECT_EQ(store_.writes, 2);
  EXPECT_EQ(Stored(), 4);
  scene_.script = [](Tally& self, Context&) { return int64_t(self.total.mark("adds")); };
  EXPECT_THAT(tally_.Ask(Play{}), IsOkAndHolds(4));
}

TEST_F(HeldSavesTest, ReadsAndRefusalsWaitOnlyForWhatTheyHaveSeen) {
  Call(Add{5});
  Call(Get{});
  Call(Add{-9});
  Call(Add{1});
  Call(Get{});

  EXPECT_EQ(Answers(), "");
  EXPECT_EQ(Land(), "5 5 FAILED_PRECONDITION");
  EXPECT_EQ(Land(), "6 6");
  Call(Get{});
  EXPECT_EQ(Answers(), "6");
}

TEST_F(HeldSavesTest, AwaitSavedCostsNothingWithoutChanges) {
  scene_.script = [](Tally& self, Context&) -> StatusOr<int64_t> {
    self.scene->seen += self.total.AwaitSaved().ok();
    return 0;
  };
  Call(Play{});
  EXPECT_EQ(scene_.seen, 1);
  EXPECT_EQ(store_.writes, 0);

  Call(Add{});
  Call(Play{});
  EXPECT_EQ(scene_.seen, 1);
  EXPECT_EQ(Land(), "0 1 0");
  EXPECT_EQ(scene_.seen, 2);
}

TEST_F(HeldSavesTest, AFailedWriteFailsAllCallersBehindIt) {
  for (const Code code : {Code::kUnavailable, Code::kDeadlineExceeded, Code::kAborted}) {
    Call(Add{});
    Call(Add{});
    Call(Get{});

    const std::string name = absl::StatusCodeToString(code);
    EXPECT_EQ(Fail({code, "no"}), absl::StrJoin({name, name, name}, " "));

    EXPECT_EQ(scene_.ended, code);
    EXPECT_EQ(store_.waiting(), 0U);
    EXPECT_THAT(tally_.Ask(Get{}), IsOkAndHolds(0));
  }
}

TEST_F(HeldSavesTest, ASilentStoreLeavesNoCallerWaiting) {
  Call(Add{});
  Call(Add{});

  system_.RunFor(kStateTimeoutDefault + 2s);

  EXPECT_EQ(Answers(), "DEADLINE_EXCEEDED DEADLINE_EXCEEDED");
}

TEST_F(HeldSavesTest, AHandlerWhoseFirstSaveHasLandedDoesNotAnswerUnavailable) {
  scene_.script = [](Tally& self, Context& context) {
    ++*self.total;
    self.total.SaveSoon().IgnoreError();
    context.Sleep(1s).IgnoreError();
    return self.total.ReplyWhenSaved(++*self.total);
  };
  Call(Play{});
  system_.RunFor(2s);

  EXPECT_EQ(Land(), "");
  EXPECT_EQ(Fail(absl::UnavailableError("no")), "DEADLINE_EXCEEDED");
}

TEST_F(HeldSavesTest, ACallerGivesUpAtItsDeadline) {
  Call(Add{}, 100ms);
  const Time began = system_.clock().Now();

  EXPECT_THAT(tally_.Ask(Add{}, 200ms), StatusIs(Code::kDeadlineExceeded));

  EXPECT_LT(system_.clock().Now() - began, 300ms);
  EXPECT_EQ(Answers(), "DEADLINE_EXCEEDED");
  EXPECT_EQ(Land(), "");
  EXPECT_EQ(Land(), "");
  EXPECT_EQ(Stored(), 2);
}

TEST_F(HeldSavesTest, TheHalfMadeChangeOfAHandlerThatThrowsIsNotSaved) {
  scene_.script = [](Tally& self, Context&) -> StatusOr<int64_t> {
    *self.total = 1000;
    throw std::runtime_error("halfway");
  };
  Call(Add{});
  Call(Add{});
  Call(Play{});

  EXPECT_EQ(Land(), "1");
  EXPECT_EQ(Land(), "2 UNKNOWN");
  EXPECT_THAT(tally_.Ask(Get{}), IsOkAndHolds(2));
}

TEST_F(HeldSavesTest, SaveAndClearFollowTheEarlierSaves) {
  scene_.script = [](Tally& self, Context&) { return self.total.SaveThen(*self.total = 50); };
  Call(Add{});
  Call(Play{});
  EXPECT_EQ(Land(), "1");
  EXPECT_EQ(Land(), "50");

  scene_.script = [](Tally& self, Context&) { return int64_t{self.total.Clear().ok()}; };
  Call(Add{});
  Call(Play{});
  EXPECT_EQ(Land(), "51 1");
  EXPECT_EQ(Stored(), 0);
}

TEST_F(HeldSavesTest, ADeactivationAndAStopWaitForTheLastWrite) {
  Call(Add{});
  Call(Add{});
  ASSERT_THAT(system_.Deactivate(tally_), IsOk());
  Call(Add{});
  EXPECT_EQ(Land(), "1");
  EXPECT_EQ(scene_.ended, std::nullopt);
  EXPECT_EQ(Land(), "2");
  EXPECT_EQ(scene_.ended, Code::kOk);

  EXPECT_THAT(system_.StopWithin(1s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_EQ(Land(), "3");
  EXPECT_THAT(system_.StopWithin(1s), IsOk());
}

TEST_F(HeldSavesTest, BeyondTheBoundTheMailboxWaits) {
  for (size_t i = 0; i < 2 * kHeldOutputsMax; ++i) Call(Add{});
  EXPECT_EQ(scene_.handled, kHeldOutputsMax);

  while (store_.waiting() != 0) Land();

  EXPECT_EQ(Stored(), 2 * kHeldOutputsMax);
}

TEST_F(HeldSavesTest, TellsKeepTheirOrderAcrossTheGate) {
  int64_t told = 0;
  scene_.script = [&](Tally& self, Context&) {
    for (int i = 0; i < 10; ++i) witness_.Tell(Add{++told});
    self.total.SaveSoon().IgnoreError();
    for (int i = 0; i < 10; ++i) witness_.Tell(Add{++told});
    return 0;
  };
  Call(Play{});
  Call(Play{});
  EXPECT_EQ(scene_.seen, 10);

  Land();
  EXPECT_EQ(scene_.seen, 30);
  Land();
  EXPECT_EQ(scene_.seen, 40);
}

TEST_F(HeldSavesTest, ADeferredWaitsOnAnyThread) {
  Deferred<int64_t> outside;
  scene_.script = [&](Tally& self, Context&) {
    outside = std::move(self.later);
    return self.total.ReplyWhenSaved(++*self.total);
  };
  Call(Later{});
  Call(Play{});

  EXPECT_TRUE(outside.Answer(7));

  EXPECT_EQ(Answers(), "");
  EXPECT_EQ(Land(), "1 7");
}

// ---- Each way out of a grain

struct Shipped {};
using WayOut = std::function<void(Tally&, Context&, const Ref<WitnessApi>&)>;

const std::map<std::string, WayOut>& WaysOut() {
  using To = const Ref<WitnessApi>&;
  static const std::map<std::string, WayOut> ways = {
      {"Tell", [](Tally&, Context&, To to) { to.Tell(Play{}); }},
      {"Ask", [](Tally&, Context&, To to) { to.Ask(Play{}).IgnoreError(); }},
      {"AskAsync", [](Tally&, Context&, To to) { to.AskAsync(Play{}).Await().IgnoreError(); }},
      {"AskThen", [](Tally&, Context&, To to) { AskThen(to, Play{}, 1min, [](auto) {}); }},
      {"Forward", [](Tally&, Context& context, To to) { context.Forward(to).IgnoreError(); }},
      {"Stop", [](Tally&, Context&, To to) { to.Stop(); }},
      {"Event", [](Tally&, Context& context, To) { context.system().events().Publish(Shipped{}); }},
      {"Spawn", [](Tally& self, Context& context,
                   To) { context.system().SpawnUnnamed<Witness>(self.scene, true).IgnoreError(); }},
      {"Offload",
       [](Tally& self, Context&, To) { Offload([&] { ++self.scene->seen; }).IgnoreError(); }},
      {"FiberGroup", [](Tally&, Context&, To to) {
         FiberGroup group;
         group.Go([&] { to.Tell(Play{}); });
         group.Wait().IgnoreError();
       }}};
  return ways;
}

class WayOutTest : public HeldSavesTest, public ::testing::WithParamInterface<const char*> {
 protected:
  // The change is that of an earlier handler.
  WayOutTest() {
    scene_.script = [this](Tally& self, Context& context) {
      WaysOut().at(GetParam())(self, context, witness_);
      return 0;
    };
    Call(Add{});
    Call(Play{});
  }

  const EventSubscription subscription_ =
      system_.events().Subscribe<Shipped>([this](const Shipped&) { ++scene_.seen; }).value();
};

TEST_P(WayOutTest, WaitsForTheWriteBeforeIt) {
  EXPECT_EQ(scene_.seen, 0);

  Land();

  EXPECT_EQ(scene_.seen, 1);
}

TEST_P(WayOutTest, NeverHappensAfterAFailedWrite) {
  const std::string answers = Fail(absl::AbortedError("another owner"));

  EXPECT_EQ(answers, "ABORTED ABORTED");
  EXPECT_EQ(scene_.seen, 0);
}

INSTANTIATE_TEST_SUITE_P(HeldSaves, WayOutTest,
                         ::testing::Values("Tell", "Ask", "AskAsync", "AskThen", "Forward", "Stop",
                                           "Event", "Spawn", "Offload", "FiberGroup"),
                         [](const auto& way) { return way.param; });

class ReentrantHeldSavesTest : public HeldSavesTest {
 protected:
  ReentrantHeldSavesTest() : HeldSavesTest({.reentrancy = Reentrancy::kAllowAll}) {}
};

TEST_F(ReentrantHeldSavesTest, AHandlerThatContinuesWaitsForTheChangesOfOthers) {
  struct Napper : Actor<Protocol<void(Play)>> {
    Status On(const Play&, Context& context) { return context.Sleep(1s); }
  };
  const auto napper = system_.Spawn<Napper>("napper").value();
  scene_.script = [&](Tally& self, Context&) {
    napper.Ask(Play{}).IgnoreError();
    return *self.total;
  };
  Call(Play{});
  Call(Add{});
  system_.RunFor(2s);

  EXPECT_EQ(Answers(), "");
  EXPECT_EQ(Land(), "1 1");
}

// Callers give up while their replies are held and released, and writes fail now and then.
TEST(HeldSavesThreadsTest, NoAnsweredAddIsLost) {
  struct FlakyStore : MemoryStateStore {
    void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
              std::function<void(StatusOr<StateClaim>)> done) override {
      if (++writes % 97 == 0) return done(absl::UnavailableError("not now"));
      MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
    }
    std::atomic<int> writes = 0;
  } store;
  Scene scene;
  System system({.workers = 4, .logger = &NullLogger(), .state_store = &store});
  ASSERT_THAT(system.Host<Tally>({}, &scene), IsOk());
  const auto tally = system.Grain<TallyApi>("a");
  std::atomic<int64_t> answered = 0;
  std::atomic<int64_t> unknown = 0;

  std::vector<std::jthread> callers(6);
  for (std::jthread& caller : callers) {
    caller = std::jthread([&] {
      for (int i = 0; i < 2000; ++i) {
        const Status added = tally.Ask(Add{}, i % 2 == 0 ? 1min : Duration(i * 50ns)).status();
        answered += added.ok();
        unknown += absl::IsDeadlineExceeded(added);
      }
    });
  }
  callers.clear();

  StatusOr<int64_t> total = absl::UnavailableError("");
  while (absl::IsUnavailable(total.status())) total = tally.Ask(Get{});
  EXPECT_GT(answered, 1000);
  EXPECT_GE(total.value(), answered);
  EXPECT_LE(total.value(), answered + unknown);
}

}  // namespace quern::testing::held_saves_test
