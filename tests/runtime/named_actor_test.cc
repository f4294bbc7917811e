// Named actors in one process, step by step. System::Deactivate() stands for a move.

#include "quern/named_actors.h"

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/ask_many.h"
#include "quern/quern.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/network_port.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::named_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs, testing::StepSystem;

struct Topic {};
struct Note {
  std::string text;
  Duration takes{};
};
struct Quit {};
struct Throw {};
struct StopOwnName {};
struct WhichRun {};

struct RoomApi : Protocol<std::string(Topic), void(Note), void(Quit), void(Throw),
                          void(StopOwnName), uint64_t(WhichRun)> {
  static constexpr std::string_view kKind = "room";
  using Arguments = std::string;
};

using Log = std::vector<std::string>;

struct Ticker : Actor<Protocol<void(Topic)>> {
  void OnStart() { Every(1s, Topic{}); }
  void On(const Topic&, Context& context) {
    context.Dependency<Log>()->push_back("tick of " + ThisNamedActor(context).value().name);
  }
};

struct Guest : Actor<Protocol<void(Topic)>> {
  void On(const Topic&) {}
  void OnStop(Context& context) {
    const Status asked = Named<RoomApi>(context.system(), "lobby").Ask(Topic{}).status();
    context.Dependency<Log>()->push_back(asked.ToString());
  }
};

struct Room : Actor<RoomApi> {
  explicit Room(std::string its_topic) : topic(std::move(its_topic)) {}

  Status OnStart(Context& context) {
    context.Dependency<Log>()->push_back("start " + topic);
    if (topic == "farewell") return context.Spawn<Guest>("guest").status();
    return topic == "ticks" ? context.Spawn<Ticker>("ticker").status() : absl::OkStatus();
  }
  void OnStop(Context& context) {
    Log& log = *context.Dependency<Log>();
    log.push_back("stop " + topic);
    if (topic == "farewell") {
      log.push_back(Named<RoomApi>(context.system(), "lobby").Ask(Topic{}).status().ToString());
      log.push_back(FindNamed<RoomApi>(context.system(), "lobby").status().ToString());
    }
    if (topic != "phoenix") return;
    log.push_back(SpawnSingleton<RoomApi>(context.system(), "lobby", "ash").status().ToString());
  }

  std::string On(const Topic&) const { return topic; }
  Status On(const Note& m, Context& context) {
    Status slept = m.takes == 0s ? absl::OkStatus() : context.Sleep(m.takes);
    context.Dependency<Log>()->push_back(slept.ok() ? m.text : m.text + " cancelled");
    return slept;
  }
  void On(const Quit&, Context& context) { context.Stop(); }
  void On(const Throw&) { throw std::runtime_error("broken"); }
  Status On(const StopOwnName&, Context& context) {
    return Named<RoomApi>(context.system(), ThisNamedActor(context).value().name).StopAndWait(1s);
  }
  uint64_t On(const WhichRun&, Context& context) {
    return ThisNamedActor(context).value().epoch.counter;
  }

  const std::string topic;
};

// Fails each Clear() while it is down.
struct FailingClears : MemoryStateStore {
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override {
    if (is_down) return done(absl::UnavailableError("the store is down"));
    MemoryStateStore::Clear(claim, timeout, std::move(done));
  }
  bool is_down = false;
};

class NamedActorTest : public ::testing::Test {
 protected:
  NamedActorTest() { Restart(); }

  // Starts another process on the same store.
  void Restart(NamedKindOptions options = {}, uint64_t seed = 1) {
    system_.reset();
    log_->clear();
    system_ = std::make_unique<StepSystem>(
        testing::StepOptions{.seed = seed,
                             .system = {.logger = &NullLogger(),
                                        .state_store = &store_,
                                        .extensions = Extensions().With(log_)}});
    ASSERT_THAT(HostNamed<Room>(*system_, std::move(options)), IsOk());
  }

  StatusOr<Ref<RoomApi>> Spawn(const std::string& topic, const NamedSpawnOptions& options = {}) {
    return SpawnNamed<RoomApi>(*system_, "lobby", topic, options);
  }
  Status Find() { return FindNamed<RoomApi>(*system_, "lobby").status(); }
  Ref<RoomApi> lobby() { return Named<RoomApi>(*system_, "lobby"); }

  const std::shared_ptr<Log> log_ = std::make_shared<Log>();
  FailingClears store_;
  std::unique_ptr<StepSystem> system_;
};

TEST_F(NamedActorTest, ANameIsTakenFromTheSpawnUntilTheStop) {
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound, "the room named \"lobby\" does not exist"));
  const Ref<RoomApi> first = Spawn("tea").value();

  EXPECT_THAT(Spawn("coffee"),
              StatusIs(Code::kAlreadyExists, HasSubstr("\"lobby\" exists already")));
  EXPECT_THAT(FindNamed<RoomApi>(*system_, "lobby"), IsOkAndHolds(first));
  EXPECT_THAT(first.Ask(Topic{}), IsOkAndHolds("tea"));
  EXPECT_THAT(first.StopAndWait(1s), IsOk());
  EXPECT_THAT(*log_, ElementsAre("start tea", "stop tea"));
  EXPECT_THAT(first.StopAndWait(1s), IsOk());
  EXPECT_THAT(Spawn("coffee"), IsOk());
  EXPECT_THAT(first.Ask(Topic{}), IsOkAndHolds("coffee"));
}

TEST_F(NamedActorTest, AnActorThatStopsItselfDuringAnOutageOfTheStoreStaysStopped) {
  ASSERT_THAT(Spawn("tea"), IsOk());
  store_.is_down = true;
  ASSERT_THAT(lobby().Ask(Quit{}), IsOk());
  system_->RunFor(1min);

  store_.is_down = false;
  system_->RunFor(2s);

  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
  EXPECT_THAT(*log_, ElementsAre("start tea", "stop tea"));
}

TEST_F(NamedActorTest, MessagesForAFreeNameFailAndStartNothing) {
  EXPECT_THAT(lobby().Ask(Topic{}), StatusIs(Code::kNotFound));
  EXPECT_THAT(lobby().Restart(), StatusIs(Code::kNotFound));
  lobby().Tell(Note{"hello"});
  system_->RunFor(1min);

  EXPECT_EQ(system_->dead_letters(), 1);
  EXPECT_EQ(system_->CountGrains(), 0);
  EXPECT_THAT(*log_, IsEmpty());
}

TEST_F(NamedActorTest, AnotherProcessStartsTheActorWithItsArgumentsAndProfile) {
  const NamedKindOptions options{.actor = {.profiles = {{"brief", {.passivate_after = 1h}}}}};
  Restart(options);
  ASSERT_THAT(Spawn("tea", {.profile = "brief"}), IsOk());
  Restart(options);

  EXPECT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("tea"));
  system_->RunFor(59min);
  EXPECT_THAT(Find(), IsOk());
  system_->RunFor(2min);
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
}

// Every later version has to open these bytes.
TEST_F(NamedActorTest, TheFirstFormatOfTheRecordOpens) {
  const StateSnapshot record{.data = "\x0a\x03tea\x12\x03old", .schema_version = 1, .marks = {}};
  store_.Claim({"quern.named.room", "lobby"}, {.counter = 1}, 1s, [&](StatusOr<ClaimedState> got) {
    store_.Save(got.value().claim, record, 1s, [](const StatusOr<StateClaim>&) {});
  });

  EXPECT_THAT(lobby().Ask(Topic{}), StatusIs(Code::kFailedPrecondition, HasSubstr("\"old\"")));
  Restart({.actor = {.profiles = {{"old", {}}}}});
  EXPECT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("tea"));
}

TEST_F(NamedActorTest, AnActorThatStopsItselfDuringAMoveDoesNotRiseAgain) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Restart({}, seed);
    const Ref<RoomApi> room = Spawn("tea").value();
    Pending<void> quit = room.AskAsync(Quit{});
    for (uint64_t step = 0; step < seed % 8; ++step) system_->Step();
    (void)system_->Deactivate(room);
    ASSERT_THAT(quit.Await(), IsOk());

    Restart({}, seed);
    ASSERT_THAT(Find(), StatusIs(Code::kNotFound));
  }
}

TEST_F(NamedActorTest, AMoveLetsTheHandlerFinishAndLosesNoMessage) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Restart({}, seed);
    const Ref<RoomApi> room = Spawn("tea").value();
    const uint64_t first_run = room.Ask(WhichRun{}).value();
    Pending<void> slow = room.AskAsync(Note{"1", 1s});
    room.Tell(Note{"2"});
    system_->RunFor(500ms);
    ASSERT_THAT(system_->Deactivate(room), IsOk());
    room.Tell(Note{"3"});

    EXPECT_THAT(slow.Await(), IsOk());
    EXPECT_GT(room.Ask(WhichRun{}).value(), first_run);
    ASSERT_THAT(*log_, ElementsAre("start tea", "1", "stop tea", "start tea", "2", "3"));
    ASSERT_THAT(room.StopAndWait(1s), IsOk());
  }
}

TEST_F(NamedActorTest, AMoveCancelsAHandlerAfterTheMoveTimeout) {
  Restart({.move_timeout = 2s});
  const Ref<RoomApi> room = Spawn("tea").value();
  room.Tell(Note{"endless", 24h});
  system_->RunFor(1s);
  ASSERT_THAT(system_->Deactivate(room), IsOk());

  EXPECT_THAT(room.Ask(Topic{}, 3s), IsOkAndHolds("tea"));
  EXPECT_THAT(*log_, ElementsAre("start tea", "endless cancelled", "stop tea", "start tea"));
}

TEST_F(NamedActorTest, AStopOfTheSystemCancelsAHandlerForWhichAMoveWaits) {
  Restart({.move_timeout = 1h});
  const Ref<RoomApi> room = Spawn("tea").value();
  room.Tell(Note{"endless", 24h});
  system_->RunFor(1s);
  ASSERT_THAT(system_->Deactivate(room), IsOk());
  system_->RunFor(1s);
  const Time began = system_->clock().Now();

  system_->Stop();

  EXPECT_LT(system_->clock().Now() - began, 1s);
  EXPECT_THAT(*log_, ElementsAre("start tea", "endless cancelled", "stop tea"));
}

TEST_F(NamedActorTest, NoHandlerOfADescendantBeginsAfterTheLeaseHasEnded) {
  ASSERT_THAT(Spawn("ticks"), IsOk());
  system_->network_port().SetServingUntil(system_->clock().Now() + 1500ms);
  system_->RunFor(10s);

  EXPECT_THAT(*log_, ElementsAre("start ticks", "tick of lobby", "stop ticks"));
  system_->network_port().SetServingUntil(kNever);
  EXPECT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("ticks"));
}

TEST_F(NamedActorTest, TheSupervisorRestartsTheActorAndFreesTheNameWhenItGivesUp) {
  Restart({.actor = {.profiles = {
                         {"strict", {.supervisor = Supervisor().Otherwise(Directive::kStop)}}}}});
  const Ref<RoomApi> room = Spawn("tea").value();
  EXPECT_THAT(room.Ask(Throw{}), StatusIs(Code::kUnknown));
  EXPECT_THAT(room.Ask(Topic{}), IsOkAndHolds("tea"));
  ASSERT_THAT(room.StopAndWait(1s), IsOk());

  ASSERT_THAT(Spawn("tea", {.profile = "strict"}), IsOk());
  EXPECT_THAT(room.Ask(Throw{}), StatusIs(Code::kUnknown));
  system_->RunFor(1s);
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
}

TEST_F(NamedActorTest, TheRefSuspendsRestartsAndStopsTheActor) {
  const Ref<RoomApi> room = Spawn("tea").value();

  EXPECT_THAT(room.Suspend(), IsOk());
  EXPECT_THAT(room.Ask(Topic{}, 1s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_THAT(room.Resume(), IsOk());
  EXPECT_THAT(room.Ask(StopOwnName{}), StatusIs(Code::kFailedPrecondition, HasSubstr("own end")));
  EXPECT_THAT(room.Restart(), IsOk());
  system_->RunFor(1s);
  room.Stop();
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
  EXPECT_THAT(*log_, ElementsAre("start tea", "stop tea", "start tea", "stop tea"));
}

TEST_F(NamedActorTest, ASingletonIsSharedAndItsNextStartHasTheLatestArguments) {
  ASSERT_THAT(SpawnSingleton<RoomApi>(*system_, "lobby", "tea"), IsOk());
  const Ref<RoomApi> room = SpawnSingleton<RoomApi>(*system_, "lobby", "coffee").value();

  EXPECT_THAT(room.Ask(Topic{}), IsOkAndHolds("tea"));
  Restart();
  EXPECT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("coffee"));
}

TEST_F(NamedActorTest, ASpawnRightAfterAnActorHasStoppedItselfStartsANewOne) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Restart({}, seed);
    ASSERT_THAT(Spawn("tea").value().Ask(Quit{}), IsOk());

    const bool shares = seed % 2 == 0;
    ASSERT_THAT(shares ? SpawnSingleton<RoomApi>(*system_, "lobby", "coffee") : Spawn("coffee"),
                IsOk());

    ASSERT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("coffee"));
    ASSERT_THAT(lobby().StopAndWait(1s), IsOk());
  }
}

TEST_F(NamedActorTest, ASpawnOfItsOwnNameInOnStopIsRefused) {
  ASSERT_THAT(Spawn("phoenix").value().Ask(Quit{}), IsOk());

  system_->WaitUntilQuiet();

  EXPECT_THAT(log_->back(), HasSubstr("spawn it from another actor"));
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
}

TEST_F(NamedActorTest, AsksOfItsOwnNameInOnStopFailAtOnce) {
  const auto cycle = HasSubstr("ask cycle");
  for (const bool moves : {false, true}) {
    Restart();
    const Ref<RoomApi> room = SpawnSingleton<RoomApi>(*system_, "lobby", "farewell").value();
    system_->WaitUntilQuiet();
    log_->clear();

    ASSERT_THAT(moves ? system_->Deactivate(room) : room.StopAndWait(1s), IsOk());
    system_->WaitUntilQuiet();

    log_->resize(4);  // a move also starts it again
    EXPECT_THAT(*log_, ElementsAre(cycle, "stop farewell", cycle, cycle)) << moves;
  }
}

TEST_F(NamedActorTest, AnActorWithoutRelocationEndsWithItsProcess) {
  ASSERT_THAT(Spawn("tea", {.disable_relocation = true}), IsOk());
  system_->RunFor(1h);
  EXPECT_THAT(Spawn("tea"), StatusIs(Code::kAlreadyExists));

  Restart();
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));
}

TEST_F(NamedActorTest, ARecordThatThisProgramCannotStartIsReportedAndCanBeReplaced) {
  Restart({.actor = {.profiles = {{"old", {}}}}});
  ASSERT_THAT(Spawn("tea", {.profile = "old"}), IsOk());
  Restart();

  EXPECT_THAT(lobby().Ask(Topic{}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("no options with the name \"old\"")));
  EXPECT_THAT(SpawnSingleton<RoomApi>(*system_, "lobby", "coffee"), IsOk());
  EXPECT_THAT(lobby().Ask(Topic{}), IsOkAndHolds("coffee"));
}

TEST_F(NamedActorTest, WrongNamesOptionsAndKindsAreRefusedAndTakeNoName) {
  for (const std::string& name : Log{"", "a/b", "$1", "new\nline", "\xff", std::string(201, 'x')}) {
    EXPECT_THAT(SpawnNamed<RoomApi>(*system_, name), StatusIs(Code::kInvalidArgument)) << name;
  }
  EXPECT_THAT(SpawnNamed<RoomApi>(*system_, std::string(200, 'x')), IsOk());
  EXPECT_THAT(Spawn("tea", {.profile = "none"}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(HostNamed<Room>(*system_), StatusIs(Code::kAlreadyExists, HasSubstr("\"room\"")));

  Restart({.actor = {.options = {.supervisor = Supervisor().Restarts(-1, 1s)}}});
  EXPECT_THAT(Spawn("tea"), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Find(), StatusIs(Code::kNotFound));

  system_.reset();
  StepSystem bare;
  EXPECT_THAT(SpawnNamed<RoomApi>(bare, "lobby"),
              StatusIs(Code::kNotFound, HasSubstr("HostNamed")));
}

TEST_F(NamedActorTest, AskManyReachesNamesAndActorsInOneProcess) {
  const std::vector<Ref<RoomApi>> rooms = {Spawn("tea").value(),
                                           Named<RoomApi>(*system_, "free"),
                                           system_->Spawn<Room>("plain", "milk").value(),
                                           {}};

  EXPECT_THAT(AskMany(rooms, Topic{}),
              ElementsAre(IsOkAndHolds("tea"), StatusIs(Code::kNotFound), IsOkAndHolds("milk"),
                          StatusIs(Code::kNotFound)));
}

}  // namespace quern::named_test
