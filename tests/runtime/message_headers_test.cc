// How headers travel from handler to handler.

#include <chrono>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "collecting_logger.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/router.h"
#include "quern/testing/fake_clock.h"

namespace quern::message_headers_test {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using testing::FakeClock;
using namespace std::chrono_literals;

constexpr std::string_view kParent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

struct Id {
  static constexpr std::string_view kQuernName = "test.Id";
};
struct Note {
  static constexpr std::string_view kQuernName = "test.Note";
};
struct Notes {
  static constexpr std::string_view kQuernName = "test.Notes";
};
struct EchoApi : Protocol<std::string(Id), void(Note), std::vector<std::string>(Notes)> {
  static constexpr std::string_view kKind = "echo";
};

// Answers with the header "id", and notes that of each tell.
template <typename Base>
struct EchoOf : Base {
  std::string On(const Id&, Context& context) { return std::string(context.Header("id")); }
  void On(const Note&, Context& context) { notes.emplace_back(context.Header("id")); }
  std::vector<std::string> On(const Notes&) { return notes; }
  std::vector<std::string> notes;
};
struct Echo : EchoOf<Actor<EchoApi>> {};
struct EchoGrain : EchoOf<Grain<EchoApi>> {};

struct Do {
  std::function<void(Context&)> what;
};
struct Tick {};
struct RunnerApi : Protocol<void(Do), void(Note)> {};

// Runs what it is told to, and forwards each Note to `echo`.
struct Runner : Actor<RunnerApi, void(Tick)> {
  explicit Runner(Ref<EchoApi> echo) : echo_(std::move(echo)) {}
  void On(const Do& m, Context& context) {
    current = this;
    m.what(context);
  }
  Status On(const Note&, Context& context) {
    if (Status set = context.SetHeader("id", "forwarded"); !set.ok()) return set;
    return context.Forward(echo_);
  }
  void On(const Tick&) { echo_.Tell(Note{}); }
  void TickOnce() { After(1s, Tick{}); }
  void TickOften() { Every(1s, Tick{}); }

  static inline Runner* current = nullptr;
  const Ref<EchoApi> echo_;
};

class MessageHeadersTest : public ::testing::Test {
 protected:
  // Runs `what` in a handler whose message has the headers id=7 and a trace.
  void InHandler(std::function<void(Context&)> what) {
    const HeaderScope scope({{"id", "7"}, {"traceparent", kParent}});
    EXPECT_TRUE(runner_.Ask(Do{std::move(what)}).ok());
    system_.WaitUntilQuiet();
  }
  std::vector<std::string> Noted() { return echo_.Ask(Notes{}).value(); }

  FakeClock clock_;
  CollectingLogger logger_;
  System system_{SystemOptions{.name = "test", .workers = 2, .clock = &clock_, .logger = &logger_}};
  const Ref<EchoApi> echo_ = system_.Spawn<Echo>("echo").value();
  const Ref<RunnerApi> runner_ = system_.Spawn<Runner>("runner", echo_).value();
};

TEST_F(MessageHeadersTest, EverythingThatAHandlerSendsHasTheHeadersOfItsMessage) {
  std::vector<std::string> answers;
  InHandler([&](Context& context) {
    echo_.Tell(Note{});
    answers.push_back(echo_.Ask(Id{}).value());
    Pending<std::string> later = echo_.AskAsync(Id{});
    answers.push_back(later.Await().value());
    AskThen(echo_, Id{}, 1s, [](const StatusOr<std::string>& id) { EXPECT_EQ(id.value(), "7"); });
    const Ref<EchoApi> child = context.Spawn<Echo>("child").value();
    answers.push_back(child.Ask(Id{}).value());
    answers.emplace_back(context.Header("id"));
  });

  EXPECT_THAT(answers, ElementsAre("7", "7", "7", "7"));
  EXPECT_THAT(Noted(), ElementsAre("7"));
}

TEST_F(MessageHeadersTest, AHandlerChangesTheHeadersOfWhatItSendsAfterwards) {
  InHandler([&](Context& context) {
    echo_.Tell(Note{});
    EXPECT_TRUE(context.SetHeader("ID", "8").ok());
    echo_.Tell(Note{});
    EXPECT_TRUE(context.SetHeader("id", "").ok());
    echo_.Tell(Note{});
    EXPECT_TRUE(absl::IsInvalidArgument(context.SetHeader("no name", "x")));
    EXPECT_EQ(context.headers().Find("traceparent"), kParent);
  });
  std::string next = "unset";
  EXPECT_TRUE(runner_.Ask(Do{[&](Context& context) { next = context.Header("id"); }}).ok());

  EXPECT_THAT(Noted(), ElementsAre("7", "8", ""));
  EXPECT_EQ(next, "") << "the next message has its own headers";
}

TEST_F(MessageHeadersTest, AForwardedMessageHasTheHeadersOfTheHandler) {
  runner_.Tell(Note{});
  system_.WaitUntilQuiet();

  EXPECT_THAT(Noted(), ElementsAre("forwarded"));
}

TEST_F(MessageHeadersTest, APipeHasTheHeadersOfTheHandlerThatStartedIt) {
  InHandler([&](Context& context) {
    auto ask = [echo = echo_] { return echo.Ask(Id{}); };
    auto note = [](const StatusOr<std::string>& id) {
      EXPECT_EQ(id.value(), "7");
      return Note{};
    };
    EXPECT_TRUE(context.PipeTo(echo_, ask, note).ok());
  });

  EXPECT_THAT(Noted(), ElementsAre("7"));
}

TEST_F(MessageHeadersTest, OnlyATimerThatDoesNotRepeatKeepsTheHeaders) {
  InHandler([](Context&) { Runner::current->TickOnce(); });
  clock_.AdvanceBy(1s);
  system_.WaitUntilQuiet();
  InHandler([](Context&) { Runner::current->TickOften(); });
  clock_.AdvanceBy(1s);
  system_.WaitUntilQuiet();

  EXPECT_THAT(Noted(), ElementsAre("7", ""));
}

TEST_F(MessageHeadersTest, FibersAndOffloadedFunctionsHaveTheHeadersOfTheirHandler) {
  std::vector<std::string> answers(3);
  InHandler([&](Context&) {
    FiberGroup group;
    group.Go([&] { answers[0] = echo_.Ask(Id{}).value(); });
    EXPECT_TRUE(group.Wait().ok());
    answers[1] = Offload([&] { return echo_.Ask(Id{}); }).value();
    answers[2] = Offload([] { return std::string(CurrentHeaders().Find("id")); }).value();
  });

  EXPECT_THAT(answers, Each("7"));
}

TEST_F(MessageHeadersTest, TheCopiesOfARouterHaveTheHeaders) {
  const RouterOptions options{.strategy = Routing::kScatterGatherFirst, .size = 2};
  const Ref<EchoApi> all = system_.SpawnRouter<Echo>("all", options).value();
  const HeaderScope scope({{"id", "7"}});

  all.Tell(Note{});

  EXPECT_EQ(all.Ask(Id{}).value(), "7");
  EXPECT_THAT(all.Ask(Notes{}).value(), ElementsAre("7"));
}

// From the fifth tell on they are sent together, past the router of grains.
TEST_F(MessageHeadersTest, GrainsGetTheHeadersOfEachTell) {
  ASSERT_TRUE(system_.Host<EchoGrain>().ok());
  const Ref<EchoApi> grain = system_.Grain<EchoApi>("g");
  InHandler([&](Context& context) {
    grain.Tell(Note{});
    EXPECT_EQ(grain.Ask(Id{}).value(), "7");
    for (int i = 0; i < 20; ++i) {
      EXPECT_TRUE(context.SetHeader("id", std::to_string(i)).ok());
      grain.Tell(Note{});
    }
  });

  const std::vector<std::string> notes = grain.Ask(Notes{}).value();

  ASSERT_EQ(notes.size(), 21u);
  EXPECT_EQ(notes.front(), "7");
  for (size_t i = 1; i < notes.size(); ++i) EXPECT_EQ(notes[i], std::to_string(i - 1));
}

TEST_F(MessageHeadersTest, ScopesOfAThreadAddToEachOther) {
  const auto seen = [&] { return echo_.Ask(Id{}).value(); };
  EXPECT_EQ(seen(), "");
  {
    const HeaderScope outer({{"id", "outer"}, {"tenant", "t"}});
    {
      const HeaderScope inner({{"id", "inner"}});
      EXPECT_EQ(seen(), "inner");
      EXPECT_EQ(CurrentHeaders().Find("tenant"), "t");
    }
    const HeaderScope refused({{"id", "new"}, {"no name", "x"}});
    EXPECT_TRUE(absl::IsInvalidArgument(refused.status())) << refused.status();
    EXPECT_EQ(seen(), "outer");
    const HeaderScope none{Headers()};
    EXPECT_EQ(seen(), "");
  }
  EXPECT_EQ(seen(), "");
}

TEST_F(MessageHeadersTest, AScopeInAHandlerEndsWithTheHeadersFromBefore) {
  InHandler([&](Context& context) {
    {
      const HeaderScope scope({{"id", "scope"}});
      EXPECT_EQ(echo_.Ask(Id{}).value(), "scope");
      EXPECT_EQ(context.Header("id"), "scope");
    }
    EXPECT_EQ(echo_.Ask(Id{}).value(), "7");
  });
}

TEST_F(MessageHeadersTest, DeadLettersAndFailuresNameTheTrace) {
  InHandler([&](Context& context) {
    const Ref<EchoApi> gone = context.Spawn<Echo>("gone").value();
    EXPECT_TRUE(gone.StopAndWait(5s).ok());
    gone.Tell(Note{});
  });
  {
    const HeaderScope scope({{"traceparent", kParent}});
    runner_.Tell(Do{[](Context&) { throw std::runtime_error("broken"); }});
    system_.WaitUntilQuiet();
  }

  EXPECT_EQ(system_.RecentDeadLetters().at(0).why, "(trace 4bf92f3577b34da6a3ce929d0e0e4736)");
  EXPECT_EQ(logger_.Count("(trace 4bf92f3577b34da6a3ce929d0e0e4736)"), 2u);
}

}  // namespace
}  // namespace quern::message_headers_test
