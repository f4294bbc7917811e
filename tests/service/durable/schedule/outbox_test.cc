// StateWithOutbox in one process, through its public functions.

#include "quern/outbox.h"

#include "outbox_fixture.h"
#include "quern/channels.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::schedule_test {

struct SlowCounterApi : Protocol<Confirmation(Batch<Sold>)> {
  static constexpr std::string_view kKind = "slow";
};

namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

// Counts its messages, and takes 20 ms for each batch.
struct SlowCounter : Grain<SlowCounterApi> {
  explicit SlowCounter(int* its_count) : count(its_count) {}
  Confirmation On(const Batch<Sold>& batch) {
    SleepFor(20ms).IgnoreError();
    return marks.Apply(batch, [this](const Sold&) { ++*count; });
  }

  int* count;
  Marks marks{10};
};

TEST_F(OutboxTest, MessagesArriveInOrderAndLeaveNothingBehind) {
  for (int i = 0; i < 100; ++i) ASSERT_THAT(till().Ask(Sell{{"main", "copy"}}), IsOk());
  system_->RunFor(1ms);

  EXPECT_EQ(Booked(), UpTo(100));
  EXPECT_EQ(Booked("copy"), UpTo(100));
  EXPECT_EQ(Metric(metric_names::kSchedules), 1);
  EXPECT_THAT(ListSchedules(system_->Grain<ScheduledApi>("t", "till")), IsOkAndHolds(IsEmpty()));
  system_->RunFor(10min);
  EXPECT_LT(store_->records.at("till/t").data.size(), 50);
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
  EXPECT_EQ(system_->CountGrains("till"), 0);
  EXPECT_EQ(system_->ListActors().actors.size(), 1);
  EXPECT_EQ(system_->dead_letters(), 0);
}

// A grain that ends stops the actor of its outbox, for which messages may be under way.
TEST_F(OutboxTest, ItsOwnMessagesAreNoDeadLetters) {
  for (int i = 0; i < 50; ++i) {
    till().Tell(Sell{{"main", "copy"}});
    ASSERT_THAT(till().Ask(Sell{{"main", "copy"}}), IsOk());
    ASSERT_THAT(system_->Deactivate(till()), IsOk());
    system_->RunFor(1s);
  }
  system_->RunFor(10min);

  EXPECT_EQ(Booked(), UpTo(100));
  for (const DeadLetter& letter : system_->RecentDeadLetters()) ADD_FAILURE() << letter.message;
}

TEST_F(OutboxTest, AReceiverWithABacklogOfMoreSendersThanMarksGetsEachMessageOnce) {
  int count = 0;
  ASSERT_THAT(system_->Host<SlowCounter>({}, &count), IsOk());
  script_ = [&](DeskState& state) {
    state.Send(system_->Grain<SlowCounterApi>("main"), Sold{"t", 1});
    return state.Save();
  };
  for (int i = 0; i < 1000; ++i)
    system_->Grain<DeskApi>(std::to_string(i)).Tell(schedule_test::Run{});

  system_->RunFor(15s);
  Status error;
  script_ = [&](DeskState& state) {
    // Other senders have last been asked for a new ticket.
    if (absl::IsDeadlineExceeded(state.stats().last_error)) error = state.stats().last_error;
    return absl::OkStatus();
  };
  for (int i = 0; i < 1000; ++i)
    system_->Grain<DeskApi>(std::to_string(i)).Tell(schedule_test::Run{});
  system_->RunFor(1min);

  EXPECT_THAT(error,
              StatusIs(Code::kDeadlineExceeded, HasSubstr("slow/main: it has not answered")));
  EXPECT_EQ(count, 1000);
  EXPECT_EQ(Metric(metric_names::kOutboxUnconfirmed), 0);
}

TEST_F(OutboxTest, OneWakeUpEntryCoversManySaves) {
  for (int i = 0; i < 1000; ++i) {
    ASSERT_THAT(till().Ask(Sell{}), IsOk());
    system_->RunFor(100ms);
  }
  system_->RunFor(1min);

  EXPECT_EQ(store_->writes["quern.schedules.page"], 2);
  EXPECT_EQ(store_->writes["till"], 1001);
}

TEST_F(OutboxTest, ACrashAtAnyWriteStrandsNoMessageAndSendsNoneUnsaved) {
  int write = 0;
  for (bool crashed = true; crashed;) {
    StartOnAnEmptyStore();
    store_->writes_left = ++write;
    int64_t answered = 0;
    for (const Duration pause : {0s, 30s, 30s}) {  // the last sale needs a new wake-up entry
      answered = till().Ask(Sell{{"main", "copy"}}).value_or(answered);
      system_->RunFor(pause);
    }
    crashed = store_->writes_left == 0;

    Start(kStart + 1h);
    system_->RunFor(1min);

    const std::vector<int64_t> booked = Booked();  // before any call of the till
    EXPECT_EQ(Booked("copy"), booked) << write;
    const int64_t saved = till().Ask(GetCount{}).value();
    EXPECT_EQ(booked, UpTo(saved)) << write;
    EXPECT_GE(saved, answered) << write;
    EXPECT_EQ(Metric(metric_names::kSchedules), 0) << write;
  }
  EXPECT_GT(write, 15);
}

TEST_F(OutboxTest, NothingIsSavedOrSentIfTheStoreIsAwayAtAnyStep) {
  for (const char* kind : {"quern.schedules", "quern.schedules.page", "till"}) {
    StartOnAnEmptyStore();
    ASSERT_THAT(till().Ask(GetCount{}), IsOk());
    store_->away = kind;

    EXPECT_THAT(till().Ask(Sell{}), StatusIs(Code::kUnavailable)) << kind;
    store_->away.reset();
    system_->RunFor(1min);

    EXPECT_THAT(Booked(), IsEmpty());
    EXPECT_THAT(till().Ask(Sell{}), IsOkAndHolds(1));
  }
}

TEST_F(OutboxTest, AReceiverThatFailsDelaysNoOtherAndGetsAllLater) {
  ASSERT_THAT(AtDesk([&](DeskState& state) {
                state.Send(absent(), Sold{"t", 1});
                state.Send(book(), Sold{"t", 1});
                return state.Save();
              }),
              IsOk());
  system_->RunFor(1ms);
  EXPECT_EQ(Booked(), UpTo(1));
  system_->RunFor(10min);
  EXPECT_THAT(
      AtDesk([](DeskState& state) { return state.stats().last_error; }),
      StatusIs(Code::kNotFound, HasSubstr("send to absent/main: kind absent is not hosted")));
  EXPECT_EQ(Metric(metric_names::kOutboxUnconfirmed), 1);
  EXPECT_EQ(Metric(metric_names::kOutboxesStalled), 1);

  ASSERT_THAT(system_->Host<Book>({.kind = "absent"}), IsOk());
  system_->RunFor(5s);

  EXPECT_EQ(absent().Ask(GetSales{}).value()["t"], UpTo(1));
  EXPECT_EQ(Metric(metric_names::kOutboxUnconfirmed), 0);
  EXPECT_EQ(Metric(metric_names::kOutboxesStalled), 0);
}

TEST_F(OutboxTest, AFullOutboxRefusesTheSaveAndSaysWhy) {
  store_->away = "book";
  for (size_t i = 0; i < kWindowDefault; ++i) ASSERT_THAT(till().Ask(Sell{}), IsOk());
  const Time before = system_->clock().Now();

  EXPECT_THAT(till().Ask(Sell{}),
              StatusIs(Code::kResourceExhausted, HasSubstr("1024 messages per receiver")));
  EXPECT_LT(system_->clock().Now() - before, kOutboxRoomTimeout + 100ms);

  store_->away.reset();
  system_->RunFor(1min);
  EXPECT_THAT(till().Ask(GetCount{}), IsOkAndHolds(1024));
  EXPECT_EQ(Booked(), UpTo(1024));
}

TEST_F(OutboxTest, ABurstBeyondTheWindowWaitsForRoom) {
  for (const Reentrancy reentrancy : {Reentrancy::kOff, Reentrancy::kAllowAll}) {
    till_options_.reentrancy = reentrancy;
    StartOnAnEmptyStore();

    const std::vector<Sell> burst(200, Sell{.padding = 100'000});
    EXPECT_THAT(AwaitAll(BatchAsk(till(), burst)), ::testing::Each(IsOk()));
    system_->RunFor(1s);

    EXPECT_EQ(Booked(), UpTo(200));
  }
}

TEST_F(OutboxTest, AChangeIsKeptWhileAClearWaitsForAnotherWrite) {
  const auto write = [this](DeskState& state, const char* text, int number) {
    *state = text;
    state.Send(book(), Sold{"t", number});
    EXPECT_THAT(state.Save(), IsOk());
  };

  ASSERT_THAT(AtDesk([&](DeskState& state) {
                FiberGroup writers;
                writers.Go([&] { write(state, "first", 1); });
                writers.Go([&] { EXPECT_THAT(state.Clear(), IsOk()); });
                writers.Go([&] { write(state, "last", 2); });
                return writers.Wait();
              }),
              IsOk());
  system_->RunFor(1s);

  EXPECT_EQ(DeskText(), "last");
  EXPECT_EQ(Booked(), UpTo(2));
}

TEST_F(OutboxTest, BadMessagesFailTheSaveAndUndoTheChange) {
  const auto save_with = [&](const Ref<BookApi>& to, size_t bytes, int count = 1) {
    return AtDesk([&](DeskState& state) {
      *state = "changed";
      state.Send(book(), Sold{"t", 1});
      for (int i = 0; i < count; ++i) state.Send(to, Sold{"t", 2, std::string(bytes, 'x')});
      state.Save().IgnoreError();
      return absl::OkStatus();
    });
  };

  EXPECT_THAT(save_with(book(), kDurableMessageBytesMax),
              testing::ReasonIs(Reason::kMessageTooLarge));
  EXPECT_THAT(save_with(book(), 200'000, 3), StatusIs(Code::kInvalidArgument, HasSubstr("524288")));
  EXPECT_THAT(save_with(book(), 0, 1024), StatusIs(Code::kInvalidArgument, HasSubstr("1024")));
  EXPECT_THAT(save_with({}, 0), StatusIs(Code::kInvalidArgument, HasSubstr("neither a grain")));
  EXPECT_THAT(save_with(book("\n"), 0), StatusIs(Code::kInvalidArgument));

  system_->RunFor(1min);
  EXPECT_EQ(DeskText(), "(none)");
  EXPECT_THAT(Booked(), IsEmpty());
}

TEST_F(OutboxTest, RemovingConfirmedMessagesStoresNoUnsavedChange) {
  ASSERT_THAT(AtDesk([&](DeskState& state) {
                *state = "saved";
                state.Send(book(), Sold{"t", 1});
                Status saved = state.Save();
                *state = "unsaved";
                state.Send(book(), Sold{"t", 2});
                return saved;
              }),
              IsOk());
  system_->RunFor(1min);
  ASSERT_EQ(store_->writes["desk"], 2);

  Start();

  EXPECT_EQ(DeskText(), "saved");
  EXPECT_EQ(Booked(), UpTo(1));
}

TEST_F(OutboxTest, AHandlerThatAStopHasCancelledCanStillSave) {
  ASSERT_THAT(AtDesk([&](DeskState& state) {
                internal::CancelGrain(*system_, {"desk", "t"});
                EXPECT_THAT(Channel<int>(1).Receive(), StatusIs(Code::kCancelled));
                state.Send(book(), Sold{"t", 1});
                return state.Save();
              }),
              IsOk());

  system_->RunFor(2min);

  EXPECT_EQ(Booked(), UpTo(1));
}

TEST_F(OutboxTest, AClearKeepsItsMessagesAndThenDeletesTheRecord) {
  store_->away = "book";
  ASSERT_THAT(AtDesk([&](DeskState& state) {
                *state = "open";
                state.Save().IgnoreError();
                state.Send(book(), Sold{"t", 1});
                return state.Clear();
              }),
              IsOk());

  Start();
  system_->RunFor(1min);

  EXPECT_EQ(Booked(), UpTo(1));
  EXPECT_EQ(DeskText(), "(none)");
  EXPECT_FALSE(store_->records.contains("desk/t"));
}

TEST_F(OutboxTest, DiscardedMessagesAreNeverSentAgain) {
  size_t discarded = 0;
  ASSERT_THAT(AtDesk([&](DeskState& state) {
                state.Send(absent(), Sold{"t", 1});
                Status saved = state.Save();
                discarded = state.Discard({"absent", "main"});
                return saved;
              }),
              IsOk());
  system_->RunFor(1min);

  EXPECT_EQ(discarded, 1);
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
  EXPECT_THAT(store_->records.at("desk/t").data, ::testing::Not(HasSubstr("absent")));
}

TEST_F(OutboxTest, AShortIdleTimeoutAndAFilterDoNotStopTheOutbox) {
  struct OnlySales : GrainFilter {
    Status Around(const GrainCall& call, GrainNext next) override {
      return call.message.ends_with("Sell") ? next() : absl::PermissionDeniedError("no");
    }
  };
  till_options_ = {.idle_timeout = 1ms, .filters = {std::make_shared<OnlySales>()}};
  Start();
  store_->away = "book";
  ASSERT_THAT(till().Ask(Sell{}), IsOk());

  Start();
  system_->RunFor(1min);

  EXPECT_EQ(Booked(), UpTo(1));
  EXPECT_EQ(Metric(metric_names::kSchedules), 0);
  EXPECT_EQ(system_->CountGrains("till"), 0);
}

TEST_F(OutboxTest, MessagesArriveAlthoughTheProgramHasKilledTheRelay) {
  store_->away = "book";
  ASSERT_THAT(till().Ask(Sell{}), IsOk());
  for (const ActorInfo& actor : system_->ListActors().actors) {
    if (actor.path.starts_with("/$")) system_->Kill(actor.path).IgnoreError();
  }
  system_->RunFor(1s);
  store_->away.reset();

  system_->RunFor(1min);

  EXPECT_EQ(Booked(), UpTo(1));
}

TEST_F(OutboxTest, NewMessagesArriveAfterTheStoreHasLostWrites) {
  for (const bool with_unconfirmed : {false, true}) {
    StartOnAnEmptyStore();
    ASSERT_THAT(till().Ask(Sell{}), IsOk());
    if (!with_unconfirmed) system_->RunFor(5s);
    const StateSnapshot backup = store_->records.at("till/t");
    ASSERT_THAT(till().Ask(Sell{}), IsOk());
    ASSERT_THAT(till().Ask(Sell{}), IsOk());
    system_->RunFor(1s);
    Crash();
    store_->Put({"till", "t"}, backup);

    Start(kStart + 1h);
    system_->RunFor(5s);
    ASSERT_THAT(till().Ask(Sell{}), IsOkAndHolds(2));
    system_->RunFor(5s);

    EXPECT_EQ(Booked(), with_unconfirmed ? (std::vector<int64_t>{1, 2, 3, 1, 2})
                                         : (std::vector<int64_t>{1, 2, 3, 2}));
  }
}

// Sends a message whenever it is activated or deactivated.
struct Greeter : Grain<TillApi> {
  explicit Greeter(System* its_system) : system(its_system) {}
  Status OnActivate() override { return On(Sell{}).status(); }
  void OnDeactivate(const Status& /*why*/) override { On(Sell{}).IgnoreError(); }
  StatusOr<int64_t> On(const Sell&) {
    count.Send(system->Grain<BookApi>("main"), Sold{key(), ++*count});
    return count.SaveThen(*count);
  }
  int64_t On(const GetCount&) { return *count; }

  System* system;
  StateWithOutbox<int64_t, Sold> count{this};
};

TEST_F(OutboxTest, HooksMaySendAlsoWhileTheSystemStops) {
  hosts_tills_ = false;
  for (const int64_t count : {1, 3}) {
    Start();
    ASSERT_THAT(system_->Host<Greeter>({}, &*system_), IsOk());
    EXPECT_THAT(till().Ask(GetCount{}), IsOkAndHolds(count));
    system_->RunFor(1min);
    EXPECT_EQ(Booked(), UpTo(count));
    system_->Stop();
  }
}

TEST(OutboxAloneTest, ASaveWithMessagesNeedsSchedules) {
  testing::StepSystem system;
  ASSERT_THAT(system.Host<Till>(), IsOk());
  const auto till = system.Grain<TillApi>("t");

  EXPECT_THAT(till.Ask(Sell{}), StatusIs(Code::kFailedPrecondition, HasSubstr("HostSchedules()")));
  EXPECT_THAT(till.Ask(Sell{.books = {}}), IsOkAndHolds(1));
}

TEST(OutboxAloneTest, OutsideASystemASaveSucceeds) {
  Script script = [](DeskState& state) {
    state.Send(Ref<BookApi>(), Sold{});
    return state.Save();
  };
  Desk desk(&script);

  EXPECT_THAT(desk.On(schedule_test::Run{}), IsOk());
  EXPECT_TRUE(desk.text.exists());
  EXPECT_EQ(desk.text.stats().unconfirmed, 0);
}

}  // namespace
}  // namespace quern::schedule_test
