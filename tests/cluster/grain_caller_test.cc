#include "quern/cluster/grain_caller.h"

#include <deque>
#include <functional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/synchronization/mutex.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/fake_clock.h"

namespace {
struct Unencodable {};
}  // namespace

template <>
struct quern::Codec<Unencodable> {
  static constexpr std::string_view kName = "test.Unencodable";
  static void Encode(const Unencodable&, std::string*) { throw std::runtime_error("no bytes"); }
  static Status Decode(std::string_view, Unencodable*) { return absl::OkStatus(); }
};

namespace quern::cluster {
namespace {

struct Do {
  std::function<void()> what;
};
struct DoerApi : Protocol<void(Do)> {};
struct Doer : Actor<DoerApi> {
  void On(const Do& m) { m.what(); }
};

struct LineApi : Protocol<void(std::string), void(Unencodable)> {
  static constexpr std::string_view kKind = "line";
};
struct Line : Grain<LineApi> {
  explicit Line(std::vector<std::string>* lines) : lines_(lines) {}
  void On(const std::string& text) { lines_->push_back(text); }
  void On(const Unencodable&) {}
  std::vector<std::string>* lines_;
};

struct NarrowApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "narrow";
};
struct Narrow : Grain<NarrowApi> {
  explicit Narrow(std::vector<std::string>* lines) : lines_(lines) {}
  void On(const std::string& text) { lines_->push_back(text); }
  std::vector<std::string>* lines_;
};

// No grain of this kind is hosted here.
struct FarApi : Protocol<void(Unencodable), void(std::string)> {
  static constexpr std::string_view kKind = "far";
};

// An executor that runs its closures when the test calls RunAll().
class QueueExecutor : public Executor {
 public:
  void Post(Closure closure) override {
    absl::MutexLock lock(&mutex_);
    queue_.push_back(std::move(closure));
  }
  TimerId PostAfter(Duration, Closure closure) override {
    absl::MutexLock lock(&mutex_);
    later_.push_back(std::move(closure));
    return 1;
  }
  bool Cancel(TimerId) override { return true; }
  // Runs all delayed closures. Returns their number.
  size_t EndPauses() {
    std::vector<Closure> later;
    {
      absl::MutexLock lock(&mutex_);
      later.swap(later_);
    }
    for (Closure& closure : later) Post(std::move(closure));
    RunAll();
    return later.size();
  }
  void RunAll() {
    for (;;) {
      Closure next;
      {
        absl::MutexLock lock(&mutex_);
        if (queue_.empty()) return;
        next = std::move(queue_.front());
        queue_.pop_front();
      }
      next();
    }
  }

 private:
  absl::Mutex mutex_;
  std::deque<Closure> queue_ ABSL_GUARDED_BY(mutex_);
  std::vector<Closure> later_ ABSL_GUARDED_BY(mutex_);
};

// A network that accepts each tell of a permitted size, while it has credits.
class TakingNetwork : public remoting::Network {
 public:
  TellResult Tell(const remoting::PeerAddress&, remoting::UserMessage message) override {
    const bool fits = message.body.size() <= remoting::limits::kMessageBytesMax;
    if (!fits) return TellResult::kUnreachable;
    if (told.size() == credits) return TellResult::kFull;
    told += message.body.back();
    return TellResult::kAccepted;
  }
  void Ask(const remoting::PeerAddress&, remoting::UserMessage message,
           std::function<void(remoting::UserReply)>) override {
    asked.push_back(std::move(message));
  }
  void SendSystem(const remoting::PeerAddress&, remoting::SystemBody) override {}
  void CallSystem(const remoting::PeerAddress&, remoting::SystemBody, Duration,
                  std::function<void(StatusOr<remoting::SystemBody>)>) override {}
  void KeepSession(const remoting::PeerAddress&) override {}
  void ClosePeer(const remoting::ProcessId&, remoting::CloseReason) override {}
  void Probe(const remoting::PeerAddress&, Duration,
             std::function<void(remoting::ProbeResult)>) override {}
  void SetViewVersion(uint64_t) override {}
  void SetSendingUntil(Time) override {}
  void SetIncarnation(uint64_t) override {}
  const remoting::NodeIdentity& identity() const override { return identity_; }
  remoting::NetworkStats stats() const override { return {}; }
  void Stop() override {}

  std::vector<remoting::UserMessage> asked;
  std::string told;  // the last byte of each tell
  size_t credits = SIZE_MAX;

 private:
  remoting::NodeIdentity identity_;
};

// Locates grain "a" on this node when the test calls Release(), and all others elsewhere at once.
class HeldLocator : public Locator {
 public:
  HeldLocator() {
    here_.epoch.counter = elsewhere_.epoch.counter = 1;
    here_.is_local = true;
  }
  void Locate(const GrainId& id, const Epoch&, Time,
              std::function<void(StatusOr<Location>)> done) override {
    if (id.key != "a" && !id.key.starts_with("held-")) return done(elsewhere_);
    held_.push_back(std::move(done));
  }
  bool IsMemberSince(const remoting::ProcessId&, uint64_t) override { return true; }
  void MoveTo(uint64_t counter) { here_.epoch.counter = counter; }
  void Fail(const Status& why) {
    for (const auto& done : std::exchange(held_, {})) done(why);
  }
  size_t held() const { return held_.size(); }
  size_t ReleaseElsewhere() {
    const auto held = std::exchange(held_, {});
    for (const auto& done : held) done(elsewhere_);
    return held.size();
  }
  size_t Release() {
    const auto held = std::exchange(held_, {});
    for (const auto& done : held) done(here_);
    return held.size();
  }

 private:
  Location here_;
  Location elsewhere_;
  std::vector<std::function<void(StatusOr<Location>)>> held_;
};

class GrainCallerTest : public ::testing::Test, public MessageRouter {
 protected:
  ~GrainCallerTest() override {
    port().SetRouter(nullptr);
    caller_.Stop();
    system_.Stop();
  }

  void SetUp() override {
    ASSERT_TRUE(system_.Host<Line>({}, &lines_).ok());
    port().SetRouter(this);
    port().Activate(GrainId("line", "a"), Epoch{.counter = 1},
                    [](const auto& info) { EXPECT_TRUE(info.ok()) << info.status(); });
    doer_ = system_.Spawn<Doer>("doer").value();
  }

  TellResult RouteGrain(const GrainId& target, RemoteMessage message) override {
    ++routed_;
    return caller_.Route(target, std::move(message));
  }
  TellResult RouteActor(const std::string&, RemoteMessage message) override {
    std::move(message).Fail(absl::UnimplementedError("no actors here"));
    return TellResult::kUnreachable;
  }
  void Spawn(std::string_view, std::string_view, std::string_view, std::string, Duration,
             std::function<void(StatusOr<std::string>)> done) override {
    done(absl::UnimplementedError("no spawns here"));
  }
  void OnDeactivated(const GrainId& id, const Epoch& epoch) override { caller_.Forget(id, epoch); }

  // Sends `text` from a handler of an actor.
  void Tell(const Ref<LineApi>& to, std::string text) {
    doer_.Tell(Do{[&] { EXPECT_EQ(to.Tell(text), TellResult::kAccepted); }});
    system_.WaitUntilQuiet();
    executor_.RunAll();
  }
  size_t Locate() {
    const size_t located = locator_.Release();
    system_.WaitUntilQuiet();
    return located;
  }
  // Writes to so many other grains that the cache evicts the known locations.
  void ForgetLocations() {
    for (int i = 0; i < 2000; ++i) {
      system_.Grain<LineApi>("other-" + std::to_string(i)).Tell(std::string("x"));
      executor_.RunAll();
    }
  }
  std::string Lines() const { return absl::StrJoin(lines_, ", "); }
  NetworkPort& port() { return system_.network_port(); }

  std::vector<std::string> lines_;
  std::atomic<int> routed_{0};
  testing::FakeClock clock_;
  System system_{SystemOptions{.name = "caller", .workers = 1, .clock = &clock_}};
  QueueExecutor executor_;
  TakingNetwork network_;
  HeldLocator locator_;
  GrainCaller caller_{GrainCaller::Options{.locations_max = 1},
                      locator_,
                      network_,
                      &port(),
                      executor_,
                      system_.clock()};
  Ref<DoerApi> doer_;
  Ref<LineApi> kept_ = system_.Grain<LineApi>("a");
};

TEST_F(GrainCallerTest, ABurstOfTellsIsLocatedInPortions) {
  for (int key = 0; key < 10'000; ++key) {
    system_.Grain<LineApi>("held-" + std::to_string(key)).Tell(std::string("x"));
  }

  executor_.RunAll();

  EXPECT_EQ(locator_.held(), 4096);
  while (locator_.ReleaseElsewhere() != 0) executor_.RunAll();
  EXPECT_EQ(std::ranges::count(network_.told, 'x'), 10'000);
}

TEST_F(GrainCallerTest, TellsOutlastSearchesThatABusyExecutorHasDelayed) {
  for (int key = 0; key < 5'000; ++key) {
    system_.Grain<LineApi>("held-" + std::to_string(key)).Tell(std::string("x"));
  }
  executor_.RunAll();

  clock_.AdvanceBy(kTellPatience);
  executor_.EndPauses();
  locator_.Fail(absl::UnavailableError("not found by the deadline"));
  do executor_.EndPauses();
  while (locator_.ReleaseElsewhere() != 0);

  // The searches that have only just begun get the same answer, which is final for them.
  EXPECT_GE(std::ranges::count(network_.told, 'x'), 5'000 - 16);
}

TEST_F(GrainCallerTest, ScatteredTellsThatWaitForLocationsHaveOneBudget) {
  const std::string large(size_t{1} << 20, 'x');
  const auto tell = [this](size_t key, const std::string& text) {
    return system_.Grain<FarApi>("held-" + std::to_string(key)).Tell(text);
  };
  size_t accepted = 0;
  size_t small = 0;

  while (accepted < 1000 && tell(accepted % 50, large) == TellResult::kAccepted) ++accepted;
  while (small < 1000 && tell(50, "s") == TellResult::kAccepted) ++small;

  EXPECT_EQ(accepted, kTellsWaitingBytesMax / (2 * large.size()));
  EXPECT_EQ(small, 16);
  EXPECT_EQ(system_.dead_letters(DeadLetterReason::kFull), 2);
  EXPECT_EQ(kept_.Tell(large), TellResult::kAccepted) << "its kind is hosted here";
  do executor_.RunAll();
  while (locator_.ReleaseElsewhere() != 0);
  EXPECT_EQ(network_.told.size(), accepted + small + 1);
  EXPECT_EQ(tell(51, large), TellResult::kAccepted);
}

TEST_F(GrainCallerTest, TellsToALocalGrainBypassTheCaller) {
  Tell(kept_, "in line");
  EXPECT_EQ(Locate(), 1u);
  Tell(kept_, "located");
  routed_ = 0;

  Tell(kept_, "straight");

  EXPECT_EQ(routed_, 0);
  EXPECT_EQ(Lines(), "in line, located, straight");
}

TEST_F(GrainCallerTest, ATellThatIsTooLargeForTheNetworkIsRefused) {
  const Ref<LineApi> elsewhere = system_.Grain<LineApi>("b");
  Tell(elsewhere, "locates it");

  EXPECT_EQ(elsewhere.Tell(std::string("small")), TellResult::kAccepted);
  EXPECT_EQ(elsewhere.Tell(std::string(remoting::limits::kMessageBytesMax + 1, 'x')),
            TellResult::kUnreachable);

  // Not located, but its kind is not hosted here.
  const Ref<LineApi> distant = system_.Grain<LineApi>("c", "distant");
  EXPECT_EQ(distant.Tell(std::string(remoting::limits::kMessageBytesMax + 1, 'x')),
            TellResult::kUnreachable);
  EXPECT_EQ(distant.Tell(std::string("small")), TellResult::kAccepted);
}

TEST_F(GrainCallerTest, AFullLocalGrainGetsEachTellThatWasAccepted) {
  ASSERT_TRUE(system_.Host<Narrow>({.mailbox_capacity = 2}, &lines_).ok());
  port().Activate(GrainId("narrow", "a"), Epoch{.counter = 1}, [](const auto&) {});
  const Ref<NarrowApi> narrow = system_.Grain<NarrowApi>("a");
  std::vector<std::string> accepted;
  // The grain cannot run meanwhile, because there is one worker.
  const auto in_one_turn = [&](std::initializer_list<std::string> texts) {
    doer_.Tell(Do{[&] {
      for (const std::string& text : texts) {
        if (narrow.Tell(text) != TellResult::kFull) accepted.push_back(text);
      }
      executor_.EndPauses();
      locator_.Release();
    }});
    system_.WaitUntilQuiet();
  };

  in_one_turn({"1", "2", "3"});
  in_one_turn({"behind the queue"});
  in_one_turn({"4", "5", "too many"});

  EXPECT_EQ(Lines(), "1, 2, 3, 4, 5");
  EXPECT_EQ(accepted, lines_);
}

TEST_F(GrainCallerTest, ATellOutlastsASearchThatBeganForAnEarlierCall) {
  Tell(kept_, "early");
  clock_.AdvanceBy(kTellPatience);
  Tell(kept_, "late");

  locator_.Fail(absl::UnavailableError("not found by the deadline"));
  executor_.EndPauses();
  Locate();

  EXPECT_EQ(Lines(), "late");
}

TEST_F(GrainCallerTest, TellsThatWereAcceptedWithoutALocationWaitForCredits) {
  const Ref<LineApi> elsewhere = system_.Grain<LineApi>("b");
  network_.credits = 2;
  for (const char* text : {"1", "2", "3", "4", "5"})
    ASSERT_EQ(elsewhere.Tell(std::string(text)), TellResult::kAccepted);
  executor_.RunAll();

  EXPECT_EQ(elsewhere.Tell(std::string("x")), TellResult::kFull);
  for (const size_t credits : {2, 4, 9}) {
    network_.credits = credits;
    EXPECT_EQ(executor_.EndPauses(), 1u);
  }

  EXPECT_EQ(elsewhere.Tell(std::string("6")), TellResult::kAccepted);
  EXPECT_EQ(network_.told, "123456");
}

TEST_F(GrainCallerTest, AnAskThatIsGivenUpBeforeItsGrainIsLocatedIsNotSent) {
  const Ref<LineApi> elsewhere = system_.Grain<LineApi>("b");
  Pending<void> given_up = elsewhere.AskAsync(std::string("given up"), std::chrono::hours(1));
  const Pending<void> wanted = elsewhere.AskAsync(std::string("wanted"), std::chrono::hours(1));

  given_up.Cancel();
  executor_.RunAll();

  ASSERT_EQ(network_.asked.size(), 1u);
  EXPECT_NE(network_.asked[0].number, 0u);
  std::string text;
  Codec<std::string>::Encode("wanted", &text);
  EXPECT_EQ(network_.asked[0].body, text);
}

TEST_F(GrainCallerTest, ATellNeverOvertakesAQueuedOne) {
  Tell(kept_, "in line");
  Locate();
  Tell(kept_, "located");
  ForgetLocations();
  Tell(kept_, "straight");

  Tell(system_.Grain<LineApi>("a"), "in line again");
  Tell(kept_, "behind it");

  EXPECT_EQ(Lines(), "in line, located, straight");
  EXPECT_EQ(Locate(), 1u);
  Tell(kept_, "located again");
  routed_ = 0;
  Tell(kept_, "straight again");
  EXPECT_EQ(routed_, 0);
  EXPECT_EQ(Lines(),
            "in line, located, straight, in line again, behind it, located again, straight again");
}

TEST_F(GrainCallerTest, TellsWaitInOrderForAStoreThatIsBusy) {
  const Status busy =
      WithReason(absl::UnavailableError("not written"), Reason::kStorageUnavailable);
  Tell(kept_, "one");
  Tell(kept_, "two");
  for (int i = 0; i < 3; ++i) {
    locator_.Fail(busy);
    EXPECT_EQ(executor_.EndPauses(), 1u);
  }
  Tell(kept_, "three");

  EXPECT_EQ(Locate(), 1u);

  EXPECT_EQ(Lines(), "one, two, three");
  EXPECT_EQ(system_.dead_letters(), 0u);
}

// Each activation has become idle and ended before the tells arrive.
TEST_F(GrainCallerTest, TellsToEndedActivationsWaitInOrderForANewOne) {
  port().Deactivate(GrainId("line", "a"), absl::OkStatus());
  system_.WaitUntilQuiet();
  Tell(kept_, "one");
  Tell(kept_, "two");
  for (uint64_t epoch = 2; epoch < 12; ++epoch) {
    locator_.MoveTo(epoch);
    EXPECT_EQ(Locate(), 1u) << epoch;
    executor_.RunAll();
    EXPECT_EQ(executor_.EndPauses(), epoch < 5 ? 0u : 1u) << epoch;
  }
  Tell(kept_, "three");

  port().Activate(GrainId("line", "a"), Epoch{.counter = 12}, [](const auto&) {});
  system_.WaitUntilQuiet();
  locator_.MoveTo(12);
  EXPECT_EQ(Locate(), 1u);

  EXPECT_EQ(Lines(), "one, two, three");
  EXPECT_EQ(system_.dead_letters(), 0u);
}

TEST_F(GrainCallerTest, AGrainIsLocatedAgainAfterItsActivationEnds) {
  Tell(kept_, "in line");
  Locate();
  Tell(kept_, "located");
  port().Deactivate(GrainId("line", "a"), absl::OkStatus());
  system_.WaitUntilQuiet();

  Tell(kept_, "in line again");

  EXPECT_EQ(Lines(), "in line, located");
  port().Activate(GrainId("line", "a"), Epoch{.counter = 2}, [](const auto&) {});
  EXPECT_EQ(Locate(), 1u);  // returns the old epoch, so the grain is located again
  EXPECT_EQ(Lines(), "in line, located");
}

TEST_F(GrainCallerTest, AnAskThatCannotBeEncodedFailsOnceItsGrainIsLocated) {
  auto reply = system_.Grain<LineApi>("b").AskAsync(Unencodable{}, std::chrono::hours(1));

  executor_.RunAll();

  ASSERT_TRUE(network_.asked.empty());
  EXPECT_EQ(std::move(reply).Await(),
            absl::InvalidArgumentError("the Codec of test.Unencodable threw: no bytes"));
}

TEST_F(GrainCallerTest, ATellThatCannotBeEncodedDoesNotHoldUpTheNextOne) {
  const Ref<LineApi> line = system_.Grain<LineApi>("b");
  EXPECT_EQ(line.Tell(Unencodable{}), TellResult::kAccepted);
  EXPECT_EQ(line.Tell(std::string("x")), TellResult::kAccepted);

  executor_.RunAll();

  EXPECT_EQ(network_.told, "x");
  EXPECT_EQ(system_.dead_letters(), 1u);
}

TEST_F(GrainCallerTest, ATellThatCannotBeEncodedIsRefusedIfItsKindIsNotHostedHere) {
  EXPECT_EQ(system_.Grain<FarApi>("b").Tell(Unencodable{}), TellResult::kUnreachable);
  EXPECT_EQ(system_.dead_letters(), 1u);
}

// Subscribers run on the thread that drops the message.
TEST_F(GrainCallerTest, ADeadLetterSubscriberMayTellTheSameGrain) {
  int heard = 0;
  const auto letters = system_.events().Subscribe<DeadLetter>([&](const DeadLetter&) {
    if (++heard % 2 == 1) kept_.Tell(std::string("from the subscriber"));
  });
  ASSERT_TRUE(letters.ok());
  Tell(kept_, "in line");
  Locate();

  port().SetServingUntil(Time::min());  // refused by the activation
  EXPECT_NE(system_.Grain<LineApi>("a").Tell(std::string("fenced")), TellResult::kStopped);
  EXPECT_EQ(heard, 2);

  caller_.Stop();  // refused by the caller
  EXPECT_EQ(system_.Grain<LineApi>("a").Tell(std::string("late")), TellResult::kStopped);
  EXPECT_EQ(heard, 4);
}

}  // namespace
}  // namespace quern::cluster
