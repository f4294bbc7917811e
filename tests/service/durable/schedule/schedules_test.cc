// Schedules in one process, through their public functions.

#include "quern/schedules.h"

#include <algorithm>
#include <set>

#include "../../../runtime/collecting_logger.h"
#include "one_process.h"
#include "quern/named_actors.h"
#include "schedule/shard_protocol.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;

// Sees each tick that arrives, also a repeated one.
struct Witness {
  std::vector<std::string> lines;  // "KEY NAME DUE", in seconds since kStart
  ScheduleTick last;
  std::function<Status(const std::string& key, const ScheduleTick&, Context&)> handle;
};

struct BellApi : Protocol<void(ScheduleTick)> {
  static constexpr std::string_view kKind = "bell";
};
struct Bell : Grain<BellApi> {
  explicit Bell(Witness* its_witness) : witness(its_witness) {}

  Status On(const ScheduleTick& tick, Context& context) {
    witness->lines.push_back(key() + " " + tick.name + " " +
                             std::to_string((tick.due - kStart) / 1s));
    witness->last = tick;
    return witness->handle ? witness->handle(key(), tick, context) : absl::OkStatus();
  }

  Witness* witness;
};

class SchedulesTest : public OneProcess {
 protected:
  SchedulesTest() { Start(); }
  ~SchedulesTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Bell>({.idle_timeout = 1s}, &witness_), IsOk());
    ASSERT_THAT(system_->Host<Diary>(), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  Ref<BellApi> bell(const std::string& key = "a") { return system_->Grain<BellApi>(key); }
  Ref<DiaryApi> diary() { return system_->Grain<DiaryApi>("d"); }

  // Returns the ticks that arrive within the duration, and a moment more.
  std::vector<std::string> TicksWithin(Duration duration) {
    system_->RunFor(duration + 10ms);
    return std::exchange(witness_.lines, {});
  }

  Witness witness_;
  CollectingLogger log_;
};

TEST_F(SchedulesTest, ASingleTickWakesItsGrainAndEndsTheSchedule) {
  ASSERT_THAT(SetSchedule(bell(), "once", When::After(1h), {.data = "tea"}), IsOk());

  EXPECT_THAT(TicksWithin(59min), IsEmpty());
  EXPECT_EQ(system_->CountGrains("bell"), 0);
  EXPECT_THAT(TicksWithin(1min), ElementsAre("a once 3600"));
  EXPECT_EQ(witness_.last.data, "tea");
  EXPECT_THAT(ListSchedules(bell()), IsOkAndHolds(IsEmpty()));
  EXPECT_EQ(Metric(metric_names::kTicksConfirmed), 1);
}

TEST_F(SchedulesTest, IntervalsAndCalendarsRepeat) {
  ASSERT_THAT(SetSchedule(bell(), "every", When::Every(50min)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "from", When::Every(2h, kStart + 10s)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "cron", When::Cron("0 0 3 * * *", "Europe/Berlin")), IsOk());

  EXPECT_THAT(TicksWithin(130min), ElementsAre("a from 10", "a every 3000", "a every 6000",
                                               "a cron 7200", "a from 7210"));
}

TEST_F(SchedulesTest, ATimeThatHasPassedIsDueAtOnce) {
  ASSERT_THAT(SetSchedule(bell(), "at", When::At(kStart - 1h)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "from", When::Every(1h, kStart - 7205s)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "after", When::After(Duration::min())), IsOk());

  EXPECT_THAT(TicksWithin(0s),
              ::testing::UnorderedElementsAre("a at -3600", "a from -5", "a after 0"));
}

TEST_F(SchedulesTest, SettingTheSameAgainKeepsTheRhythmAndWritesNothing) {
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s)), IsOk());
  system_->RunFor(40s);
  const auto writes = store_->writes;

  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s)), IsOk());
  EXPECT_EQ(store_->writes, writes);
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s), {.data = "new"}), IsOk());

  EXPECT_THAT(TicksWithin(20s), ElementsAre("a job 60"));
  EXPECT_EQ(witness_.last.data, "new");
}

TEST_F(SchedulesTest, ADelayBeginsAnewWithEachCall) {
  for (int i = 0; i < 3; ++i) {
    ASSERT_THAT(SetSchedule(bell(), "idle", When::After(60s)), IsOk());
    system_->RunFor(50s);
  }

  EXPECT_THAT(TicksWithin(5min), ElementsAre("a idle 160"));
}

TEST_F(SchedulesTest, MissedTicksFollowTheirRuleAfterARestart) {
  ASSERT_THAT(SetSchedule(bell(), "all", When::Every(1h), {.missed = MissedTicks::kDeliverAll}),
              IsOk());
  ASSERT_THAT(SetSchedule(bell(), "skip", When::Every(1h), {.missed = MissedTicks::kSkip}), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "lost", When::After(1h), {.missed = MissedTicks::kSkip}), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "latest", When::Cron("0 0 * * * *")), IsOk());
  WallTime first_due;
  witness_.handle = [&](const auto&, const ScheduleTick& tick, Context&) {
    if (tick.name == "latest") first_due = tick.first_due;
    return absl::OkStatus();
  };

  Start(kStart + 3h + 10min);

  EXPECT_THAT(TicksWithin(1s), ::testing::UnorderedElementsAre("a all 3600", "a all 7200",
                                                               "a all 10800", "a latest 10800"));
  EXPECT_EQ(first_due, kStart + 1h);
  EXPECT_THAT(TicksWithin(50min),
              ::testing::UnorderedElementsAre("a all 14400", "a skip 14400", "a latest 14400"));
}

TEST_F(SchedulesTest, APauseLeavesTicksOutAndSurvivesARestartAndASet) {
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "once", When::After(60s)), IsOk());
  ASSERT_THAT(PauseSchedule(bell(), "job"), IsOk());
  ASSERT_THAT(PauseSchedule(bell(), "once"), IsOk());

  Start(kStart + 100s);
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s)), IsOk());
  EXPECT_THAT(TicksWithin(100s), IsEmpty());
  EXPECT_TRUE(ListSchedules(bell()).value().at(0).paused);

  ASSERT_THAT(ResumeSchedule(bell(), "job"), IsOk());
  ASSERT_THAT(ResumeSchedule(bell(), "once"), IsOk());
  EXPECT_THAT(TicksWithin(40s), ElementsAre("a once 60", "a job 240"));
  EXPECT_THAT(PauseSchedule(bell(), "once"), StatusIs(Code::kNotFound, HasSubstr("\"once\"")));
}

TEST_F(SchedulesTest, ACancelledScheduleStaysCancelled) {
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(1s)), IsOk());
  ASSERT_THAT(TicksWithin(2s), SizeIs(2));

  EXPECT_THAT(CancelSchedule(bell(), "job"), IsOk());
  EXPECT_THAT(CancelSchedule(bell(), "job"), IsOk());

  EXPECT_THAT(TicksWithin(1min), IsEmpty());
  Start(kStart + 1h);
  EXPECT_THAT(TicksWithin(1min), IsEmpty());
}

TEST_F(SchedulesTest, AHandlerSetsAndCancelsItsOwnSchedules) {
  int left = 3;
  witness_.handle = [&](const std::string& key, const ScheduleTick& tick, Context& context) {
    const auto self = context.Grain<BellApi>(key);
    if (tick.name == "every") return CancelSchedule(self, tick.name);
    return --left == 0 ? absl::OkStatus() : SetSchedule(self, tick.name, When::After(10s));
  };
  ASSERT_THAT(SetSchedule(bell(), "chain", When::After(10s)), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "every", When::Every(15s)), IsOk());

  EXPECT_THAT(TicksWithin(5min),
              ElementsAre("a chain 10", "a every 15", "a chain 20", "a chain 30"));
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
}

TEST_F(SchedulesTest, ATickThatFailsAfterItsScheduleWasCancelledIsLoggedAsDropped) {
  logger_ = &log_;
  Start();
  witness_.handle = [](const std::string& key, const ScheduleTick& tick, Context& context) {
    EXPECT_THAT(CancelSchedule(context.Grain<BellApi>(key), tick.name), IsOk());
    return absl::UnavailableError("no bank");
  };
  ASSERT_THAT(SetSchedule(bell(), "bill", When::After(1s)), IsOk());

  EXPECT_THAT(TicksWithin(5min), ElementsAre("a bill 1"));
  EXPECT_THAT(log_.lines(),
              ::testing::Contains(::testing::ContainsRegex("not sent again.*no bank")));
}

TEST_F(SchedulesTest, AFailedTickIsRepeatedWithItsDueTimeAndListsItsError) {
  witness_.handle = [](auto&&...) { return absl::InternalError("no paper"); };
  ASSERT_THAT(SetSchedule(bell(), "print", When::After(1s)), IsOk());

  const std::vector<std::string> tries = TicksWithin(10min);
  EXPECT_THAT(tries, ::testing::Each("a print 1"));
  EXPECT_THAT(tries.size(), ::testing::AllOf(::testing::Gt(20), ::testing::Lt(40)));
  EXPECT_THAT(ListSchedules(bell()).value().at(0).last_error,
              StatusIs(Code::kInternal, "no paper"));

  witness_.handle = nullptr;
  EXPECT_THAT(TicksWithin(10min), ElementsAre("a print 1"));
}

TEST_F(SchedulesTest, AScheduleCountsAsFailingUntilItIsConfirmedPausedReplacedOrCancelled) {
  witness_.handle = [](auto&&...) { return absl::InternalError("no paper"); };
  for (const char* name : {"confirmed", "paused", "replaced", "cancelled"}) {
    ASSERT_THAT(SetSchedule(bell(), name, When::Every(1s)), IsOk());
  }
  system_->RunFor(1min);
  EXPECT_EQ(Metric(metric_names::kSchedulesFailing), 4);

  ASSERT_THAT(PauseSchedule(bell(), "paused"), IsOk());
  ASSERT_THAT(SetSchedule(bell(), "replaced", When::After(24h)), IsOk());
  ASSERT_THAT(CancelSchedule(bell(), "cancelled"), IsOk());
  EXPECT_EQ(Metric(metric_names::kSchedulesFailing), 1);

  witness_.handle = nullptr;
  system_->RunFor(1min);
  EXPECT_EQ(Metric(metric_names::kSchedulesFailing), 0);
}

TEST_F(SchedulesTest, ReceiversThatHangOrThrowDelayNoOther) {
  witness_.handle = [](const std::string& key, const ScheduleTick&, Context& context) {
    if (key.starts_with("throws")) throw std::runtime_error("broken");
    return key.starts_with("hangs") ? context.Sleep(24h) : absl::OkStatus();
  };
  for (int i = 0; i < 1000; ++i) {
    ASSERT_THAT(SetSchedule(bell("hangs" + std::to_string(i % 50)), std::to_string(i),
                            When::At(kStart + 9s)),
                IsOk());
    ASSERT_THAT(SetSchedule(bell("throws" + std::to_string(i % 50)), "x", When::Every(1s)), IsOk());
  }
  for (int i = 0; i < 50; ++i) {
    ASSERT_THAT(SetSchedule(bell("good" + std::to_string(i)), "x", When::At(kStart + 10s)), IsOk());
  }

  const std::vector<std::string> ticks = TicksWithin(10s);

  EXPECT_EQ(std::ranges::count_if(ticks, [](auto& line) { return line.starts_with("good"); }), 50);
}

TEST_F(SchedulesTest, AHandlerThatOutlastsTheTimeoutGetsItsTickAgain) {
  witness_.handle = [&](const auto&, const auto&, Context& context) {
    return witness_.lines.size() == 1 ? context.Sleep(3s) : absl::OkStatus();
  };
  ASSERT_THAT(SetSchedule(bell(), "slow", When::After(1s), {.timeout = 2s}), IsOk());

  EXPECT_THAT(TicksWithin(1min), ElementsAre("a slow 1", "a slow 1"));
}

TEST_F(SchedulesTest, AKindThatIsHostedLaterGetsItsTick) {
  const auto late = system_->Grain<BellApi>("a", "late");
  ASSERT_THAT(SetSchedule(late, "x", When::After(1s)), IsOk());
  system_->RunFor(5s);
  EXPECT_THAT(ListSchedules(late).value().at(0).last_error,
              StatusIs(Code::kNotFound, HasSubstr("kind late is not hosted")));

  ASSERT_THAT(system_->Host<Bell>({.kind = "late"}, &witness_), IsOk());

  EXPECT_THAT(TicksWithin(1min), ElementsAre("a x 1"));
}

TEST_F(SchedulesTest, AWallClockThatJumpsRepeatsNoTick) {
  ASSERT_THAT(SetSchedule(bell(), "job", When::Cron("0 * * * * *")), IsOk());
  ASSERT_THAT(TicksWithin(2min), ElementsAre("a job 60", "a job 120"));

  SetWall(kStart);
  EXPECT_THAT(TicksWithin(3min), ElementsAre("a job 180"));

  SetWall(kStart + 24h * 365 + 1s);
  EXPECT_THAT(TicksWithin(kScheduleShardCallEvery), ElementsAre("a job 31536000"));
}

TEST_F(SchedulesTest, MarksTakeANewReminderFromANodeWhoseClockIsBehind) {
  ASSERT_THAT(SetSchedule(diary(), "x", When::After(30s)), IsOk());
  system_->RunFor(31s);

  Start(kStart);
  ASSERT_THAT(SetSchedule(diary(), "x", When::After(1s)), IsOk());
  system_->RunFor(1min);

  EXPECT_THAT(diary().Ask(GetDues{}).value()["x"], SizeIs(2));
}

TEST_F(SchedulesTest, ACrashAtAnyWriteLosesNoTickAndAppliesNoneTwice) {
  const When when = When::Every(1s, kStart + 1s);
  const ScheduleOptions all{.missed = MissedTicks::kDeliverAll};
  for (int write = 1; write <= 10; ++write) {
    StartOnAnEmptyStore();
    store_->writes_left = write;
    const Status set = SetSchedule(diary(), "x", when, all);
    system_->RunFor(5s);
    ASSERT_EQ(store_->writes_left, 0);

    Start(kStart + 1s);
    if (!set.ok()) {
      ASSERT_THAT(SetSchedule(diary(), "x", when, all), IsOk());
    }
    system_->RunFor(5500ms);

    EXPECT_THAT(
        diary().Ask(GetDues{}).value()["x"],
        ElementsAre(kStart + 1s, kStart + 2s, kStart + 3s, kStart + 4s, kStart + 5s, kStart + 6s))
        << write;
  }
}

TEST_F(SchedulesTest, AChangeFailsWhileTheStoreIsAwayAndTicksContinueAfterwards) {
  ASSERT_THAT(SetSchedule(bell(), "job", When::Every(60s)), IsOk());

  store_->away = "";
  EXPECT_THAT(CancelSchedule(bell(), "job"), StatusIs(Code::kUnavailable));
  EXPECT_THAT(SetSchedule(bell("b"), "new", When::After(1s)), StatusIs(Code::kUnavailable));
  EXPECT_THAT(TicksWithin(150s), IsEmpty());
  store_->away.reset();

  EXPECT_THAT(TicksWithin(40s), ElementsAre("a job 120", "a job 180"));
}

TEST_F(SchedulesTest, BadValuesAreRefusedWithTheirCause) {
  const auto refused = [&](const When& when, const char* why, const ScheduleOptions& options = {}) {
    EXPECT_THAT(SetSchedule(bell(), "x", when, options),
                StatusIs(Code::kInvalidArgument, HasSubstr(why)));
  };

  refused(When::Every(0s), "set the schedule \"x\" of bell/a: its period is 0");
  refused(When::Every(-1s), "at least 100ms");
  refused(When::Every(Duration::max()), "100 years");
  refused(When::After(Duration::max()), "100 years");
  refused(When::At(WallTime::max()), "100 years");
  refused(When::Every(1s, WallTime::max()), "100 years");
  refused(When::At(WallTime()), "1970");
  refused(When::Every(1s, WallTime::min()), "1970");
  refused(When::Cron("30 8 * * MON"), "5 fields instead of six: second minute");
  refused(When::Cron("0 0 3 * * *", "Mars/Olympus"), "Mars/Olympus");
  refused(When::Cron("0 0 3 * * *", "localtime"), "may differ between nodes");
  refused(When::Cron("0 0 0 31 2 *"), "day");
  refused(When::Cron(std::string(1'000'000, '1')), "512 bytes");
  refused(When::After(1s), "4097 bytes", {.data = std::string(4097, 'x')});
  refused(When::After(1s), "timeout", {.timeout = 0s});
  refused(When::After(1s), "timeout", {.timeout = Duration::max()});
  refused(When::After(1s), "MissedTicks", {.missed = static_cast<MissedTicks>(9)});
  EXPECT_EQ(store_->writes["quern.schedules.page"], 0);
}

TEST_F(SchedulesTest, APeriodFromTheBeginningOf1970TicksOnTheHour) {
  system_->RunFor(20min);

  ASSERT_THAT(SetSchedule(bell(), "x", When::Every(1h, WallTime())), IsOk());
  system_->RunFor(1s);

  const WallTime next = ListSchedules(bell()).value().at(0).next;
  EXPECT_EQ(next, std::chrono::ceil<std::chrono::hours>(system_->clock().WallNow()));
}

struct Plain : Actor<ScheduledApi> {
  void On(const ScheduleTick&) {}
};

TEST_F(SchedulesTest, BadNamesAndReceiversAreRefused) {
  const When soon = When::After(1s);

  EXPECT_THAT(SetSchedule(bell(), "", soon), StatusIs(Code::kInvalidArgument, HasSubstr("empty")));
  EXPECT_THAT(CancelSchedule(bell(), std::string(201, 'n')),
              StatusIs(Code::kInvalidArgument, HasSubstr("201 bytes")));
  EXPECT_THAT(SetSchedule(bell(""), "x", soon), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(ListSchedules(Ref<BellApi>()), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(SetSchedule(system_->Spawn<Plain>("plain").value(), "x", soon),
              StatusIs(Code::kInvalidArgument, HasSubstr("have timers")));
  EXPECT_THAT(HostSchedules(*system_), StatusIs(Code::kAlreadyExists));
}

TEST_F(SchedulesTest, NamesAndDataMayHaveAnyBytes) {
  const std::string name("\0\xff/ *>\n", 7);
  const std::string data(kScheduleDataBytesMax, '\xfe');
  ASSERT_THAT(SetSchedule(bell(), name, When::After(1s), {.data = data}), IsOk());

  Start(kStart + 1s);

  EXPECT_THAT(TicksWithin(1s), SizeIs(1));
  EXPECT_EQ(witness_.last.name, name);
  EXPECT_EQ(witness_.last.data, data);
}

TEST_F(SchedulesTest, ListingsHaveEachScheduleOnce) {
  for (int i = 0; i < 600; ++i) {
    const auto to = bell(i < 300 ? "a" : "a" + std::to_string(i));
    ASSERT_THAT(SetSchedule(to, std::to_string(1000 + i), When::Every(5min)), IsOk());
  }

  const std::vector<ScheduleInfo> own = ListSchedules(bell()).value();
  ASSERT_THAT(own, SizeIs(300));
  EXPECT_EQ(own.back().name + " " + own.back().when.ToString(), "1299 every 5m");
  EXPECT_EQ(own.back().next, kStart + 5min);

  int visited = 0;
  const auto cancel = [&](const ScheduleInfo& info) {
    ++visited;
    const auto receiver = system_->Grain<ScheduledApi>(info.receiver.key, info.receiver.kind);
    return CancelSchedule(receiver, info.name).ok();
  };
  EXPECT_THAT(ForEachSchedule(*system_, cancel), IsOk());
  EXPECT_EQ(visited, 600);
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
}

TEST_F(SchedulesTest, PagesThatWereGivenUpAreUsedAgain) {
  const auto set_many = [&] {
    for (int i = 0; i < 200; ++i) {
      ASSERT_THAT(SetSchedule(bell(), std::to_string(i), When::After(1min)), IsOk());
    }
  };
  set_many();
  ASSERT_THAT(TicksWithin(1min), SizeIs(200));

  Start(kStart + 1h);
  set_many();
  Start(kStart + 2h);

  EXPECT_THAT(TicksWithin(1s), SizeIs(200));
}

TEST_F(SchedulesTest, APageThatCannotBeReadIsReportedAndKept) {
  ASSERT_THAT(SetSchedule(bell(), "x", When::After(1h)), IsOk());
  const GrainId page(schedule::kPageKind,
                     std::to_string(schedule::ShardNumberOf({"bell", "a"})) + ".0");
  const StateSnapshot good = store_->records.at(page.ToString());
  const auto start_with = [&](const std::string& data, uint32_t version) {
    Crash();
    store_->Put(page, {data, version, {}});
    Start();
    return ListSchedules(bell());
  };

  EXPECT_THAT(start_with("\x0a\xff", 1), StatusIs(Code::kDataLoss, HasSubstr(page.ToString())));
  EXPECT_THAT(start_with(good.data, 2), StatusIs(Code::kFailedPrecondition, HasSubstr("newer")));
  EXPECT_THAT(start_with(good.data, 1), IsOkAndHolds(SizeIs(1)));
}

struct JobApi : Protocol<void(ScheduleTick), int(GetCount)> {
  static constexpr std::string_view kKind = "job";
  using Arguments = int;
};
struct Job : Actor<JobApi> {
  explicit Job(int /*unused*/) {}
  void On(const ScheduleTick&) { ++ticks; }
  int On(const GetCount&) const { return ticks; }
  int ticks = 0;
};

TEST_F(SchedulesTest, ANamedActorGetsTicks) {
  ASSERT_THAT(HostNamed<Job>(*system_), IsOk());
  const Ref<JobApi> job = SpawnSingleton<JobApi>(*system_, "main").value();

  ASSERT_THAT(SetSchedule(job, "x", When::Every(1s)), IsOk());
  system_->RunFor(3500ms);

  EXPECT_THAT(job.Ask(GetCount{}), IsOkAndHolds(3));
}

TEST(SchedulesNotHostedTest, CallsNameTheFixAndNoGrainExists) {
  testing::StepSystem system;
  const auto bell = system.Grain<BellApi>("a");
  const auto names_the_fix = StatusIs(Code::kFailedPrecondition, HasSubstr("HostSchedules()"));

  EXPECT_THAT(SetSchedule(bell, "x", When::After(1s)), names_the_fix);
  EXPECT_THAT(PauseSchedule(bell, "x"), names_the_fix);
  EXPECT_THAT(ListSchedules(bell), names_the_fix);
  EXPECT_EQ(system.CountGrains(), 0);
}

}  // namespace
}  // namespace quern::schedule_test
