// The reminders and the outbox messages of a handler are stored with its state, or not at all.

#include <stdexcept>

#include "quern/runtime/call_headers.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/memory_state_catalog.h"
#include "system/system_core.h"
#include "with_rows.h"

namespace quern::schedule_test::unsaved_work {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::StatusIs;

struct Act {};
struct CartApi : Protocol<void(Act), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "cart";
};
struct CartData {
  int items = 0;
  int ticks = 0;
  Marks marks;
};
using CartScript = std::function<Status(State<CartData>&)>;
struct Cart : Grain<CartApi> {
  explicit Cart(CartScript* its_script) : script(its_script) {}
  Status On(const Act&) { return (*script)(data); }
  Status On(const ScheduleTick& tick) {
    Status applied = tick.ApplyOnce(data->marks, [&] { ++data->ticks; });
    return applied.ok() ? data.Save() : applied;
  }

  CartScript* script;
  State<CartData> data{this};
};

struct ActInFiber {};
struct ActLater {};
struct ShopApi
    : Protocol<void(Act), void(ActInFiber), void(ActLater), int64_t(Sell), int64_t(GetCount)> {
  static constexpr std::string_view kKind = "shop";
};
struct Shop : Grain<ShopApi> {
  Shop(std::function<Status()>* its_end, Deferred<void>* its_later)
      : end(its_end), later(its_later) {}
  Status On(const Act&, Context& context) {
    count.Send(context.Grain<BookApi>("main"), Sold{"t", ++*count});
    return (*end)();
  }
  Status On(const ActInFiber&, Context& context) {
    Status result;
    FiberGroup group;
    group.Go([&] { result = On(Act{}, context); });
    group.Wait().IgnoreError();
    return result;
  }
  void On(const ActLater&, Context& context, Deferred<void> answer) {
    On(Act{}, context).IgnoreError();
    *later = std::move(answer);
  }
  StatusOr<int64_t> On(const Sell&, Context& context) {
    count.Send(context.Grain<BookApi>("main"), Sold{"t", ++*count});
    return count.SaveThen(*count);
  }
  int64_t On(const GetCount&) { return *count; }
  void OnDeactivate(const Status&) override { count.Save().IgnoreError(); }

  std::function<Status()>* end;
  Deferred<void>* later;
  StateWithOutbox<int64_t, Sold> count{this};
};

class UnsavedWorkTest : public WithRows {
 protected:
  UnsavedWorkTest() { StartOnANewStore(); }
  ~UnsavedWorkTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Cart>({.keep_replies = keep_replies_}, &script_), IsOk());
    ASSERT_THAT(system_->Host<Shop>({.keep_replies = 1h}, &end_, &later_), IsOk());
    ASSERT_THAT(system_->Host<Book>(), IsOk());
    if (hosts_schedules_) {
      ASSERT_THAT(HostSchedules(*system_), IsOk());
    }
  }

  Ref<CartApi> cart() { return system_->Grain<CartApi>("c"); }
  Status InCart(CartScript script) {
    script_ = std::move(script);
    return cart().Ask(Act{});
  }
  Status Remind() { return SetSchedule(cart(), "expire", When::After(1min)); }
  Status Forget() { return CancelSchedule(cart(), "expire"); }
  Status Add() {
    return InCart([&](State<CartData>& data) {
      ++data->items;
      const Status set = Remind();
      return set.ok() ? data.Save() : set;
    });
  }
  Status Pay() {
    return InCart([&](State<CartData>& data) {
      data->items = 0;
      const Status cancelled = Forget();
      return cancelled.ok() ? data.Save() : cancelled;
    });
  }
  CartData Content() {
    CartData content;
    const auto copy = [&](State<CartData>& data) {
      content = *data;
      return absl::OkStatus();
    };
    EXPECT_THAT(InCart(copy), IsOk());
    return content;
  }
  size_t Reminders() { return ListSchedules(cart()).value().size(); }

  Ref<ShopApi> shop() { return system_->Grain<ShopApi>("t"); }
  // Sells once more, and returns the numbers of all sales that the book has.
  std::vector<int64_t> BookedAfterASale() {
    EXPECT_THAT(shop().Ask(Sell{}), IsOk());
    system_->RunFor(1s);
    std::vector<int64_t> booked = system_->Grain<BookApi>("main").Ask(GetSales{}).value()["t"];
    EXPECT_EQ(booked, UpTo(shop().Ask(GetCount{}).value()));
    return booked;
  }

  bool hosts_schedules_ = true;
  Duration keep_replies_{};
  CartScript script_;
  Deferred<void> later_;
  std::function<Status()> end_ = [] { return absl::InvalidArgumentError("no"); };
};

TEST_F(UnsavedWorkTest, AHandlerThatFailsTakesBackItsMessagesAndItsValue) {
  EXPECT_THAT(shop().Ask(Act{}), StatusIs(Code::kInvalidArgument, "no"));
  EXPECT_EQ(BookedAfterASale(), UpTo(1));

  shop().Tell(Act{});
  EXPECT_EQ(BookedAfterASale(), UpTo(2));

  for (int repetition = 0; repetition < 2; ++repetition) {
    const HeaderScope key({{kIdempotencyKeyHeader, "1"}});
    EXPECT_THAT(shop().Ask(Act{}), StatusIs(Code::kInvalidArgument, "no"));
  }
  EXPECT_EQ(BookedAfterASale(), UpTo(3));

  end_ = []() -> Status { throw std::runtime_error("no"); };
  EXPECT_THAT(shop().Ask(Act{}), StatusIs(Code::kUnknown));
  EXPECT_EQ(BookedAfterASale(), UpTo(4));

  end_ = [] { return SleepFor(2s).ok() ? absl::AbortedError("late") : Status(); };
  EXPECT_THAT(shop().Ask(Act{}, 1s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_EQ(BookedAfterASale(), UpTo(5));
}

TEST_F(UnsavedWorkTest, AHandlerThatFailsTakesBackTheMessagesOfItsFibers) {
  EXPECT_THAT(shop().Ask(ActInFiber{}), StatusIs(Code::kInvalidArgument, "no"));

  EXPECT_EQ(BookedAfterASale(), UpTo(1));
}

TEST_F(UnsavedWorkTest, ADeferredThatFailsLaterTakesBackOnlyUnsavedMessages) {
  const auto act = [&](const std::function<void()>& end) {
    auto reply = shop().AskAsync(ActLater{});
    system_->RunFor(1s);
    end();
    return std::move(reply).Await();
  };
  const auto refuse = [&] { later_.Answer(absl::InvalidArgumentError("no")); };

  EXPECT_THAT(act(refuse), StatusIs(Code::kInvalidArgument, "no"));
  EXPECT_EQ(BookedAfterASale(), UpTo(1));

  EXPECT_THAT(act([&] { later_ = {}; }), StatusIs(Code::kAborted));
  EXPECT_EQ(BookedAfterASale(), UpTo(2));

  EXPECT_THAT(act([&] { later_.Answer(absl::OkStatus()); }), IsOk());
  EXPECT_EQ(BookedAfterASale(), UpTo(4));

  EXPECT_FALSE(act([&] { BookedAfterASale(), refuse(); }).ok());
  EXPECT_EQ(BookedAfterASale(), UpTo(7));
}

TEST_F(UnsavedWorkTest, TheMessagesOfAHandlerThatSucceedsWaitForALaterSave) {
  end_ = [] { return absl::OkStatus(); };
  ASSERT_THAT(shop().Ask(Act{}), IsOk());

  EXPECT_EQ(BookedAfterASale(), UpTo(2));
}

TEST_F(UnsavedWorkTest, AfterACrashAtAnyWriteJustTheSavedItemsGetOneTick) {
  for (const bool has_rows : {false, true}) {
    for (const bool pays : {false, true}) {
      int write = 0;
      for (bool crashed = true; crashed;) {
        StartOnANewStore(has_rows);
        if (pays) {
          ASSERT_THAT(Add(), IsOk());
        }
        store_->writes_left = ++write;
        (pays ? Pay() : Add()).IgnoreError();
        crashed = store_->writes_left == 0;

        Start(kStart + (pays ? 1s : 3600s));  // a tick that is under way outlasts a cancellation
        system_->RunFor(3min);

        const CartData content = Content();
        EXPECT_EQ(content.ticks, content.items) << has_rows << pays << " " << write;
        EXPECT_EQ(Metric(metric_names::kSchedules), 0);
      }
      EXPECT_GT(write, 3);
    }
  }
}

TEST_F(UnsavedWorkTest, BeforeAnUpgradeIsFinalACrashLosesNoReminderAndLeavesNoNewFormat) {
  for (const bool pays : {false, true}) {
    int write = 0;
    for (bool crashed = true; crashed;) {
      StartOnANewStore();
      system_->core()->upgrade_is_final() = false;
      if (pays) {
        ASSERT_THAT(Add(), IsOk());
      }
      store_->writes_left = ++write;
      (pays ? Pay() : Add()).IgnoreError();
      crashed = store_->writes_left == 0;
      if (const auto found = store_->records.find("cart/c"); found != store_->records.end()) {
        EXPECT_LT(found->second.schema_version, 1'000'000'000) << pays << " " << write;
      }

      Start(kStart + (pays ? 1s : 3600s));
      system_->RunFor(3min);

      const CartData content = Content();
      EXPECT_GE(content.ticks, content.items) << pays << " " << write;
      if (!crashed) {
        EXPECT_EQ(content.ticks, pays ? 0 : 1);
      }
    }
    EXPECT_GT(write, 2);
  }
}

TEST_F(UnsavedWorkTest, ASaveThatFailsChangesNoReminder) {
  ASSERT_EQ(Content().items, 0);
  store_->away = "cart";
  EXPECT_THAT(Add(), StatusIs(Code::kUnavailable));
  EXPECT_EQ(Reminders(), 0);
  store_->away.reset();
  ASSERT_THAT(Add(), IsOk());

  store_->away = "cart";
  EXPECT_THAT(Pay(), StatusIs(Code::kUnavailable));

  EXPECT_EQ(Reminders(), 1);
}

TEST_F(UnsavedWorkTest, AnUpdateThatFailsChangesNoReminder) {
  const auto fails = [&](CartData&) { return Remind().ok() ? absl::AbortedError("no") : Status(); };

  EXPECT_THAT(InCart([&](State<CartData>& data) { return data.Update(fails); }),
              StatusIs(Code::kAborted));

  EXPECT_EQ(Reminders(), 0);
}

TEST_F(UnsavedWorkTest, WithoutASaveAReminderIsStoredBeforeTheReply) {
  const auto remind = [&](State<CartData>&) { return Remind(); };
  ASSERT_THAT(InCart(remind), IsOk());
  EXPECT_EQ(Reminders(), 1);
  EXPECT_EQ(store_->writes["cart"], 0);

  EXPECT_THAT(InCart([&](auto&) { return Forget().ok() ? absl::AbortedError("no") : Status(); }),
              StatusIs(Code::kAborted));
  EXPECT_EQ(Reminders(), 1);

  script_ = [&](State<CartData>&) { return Forget(); };
  cart().Tell(Act{});
  system_->RunFor(1s);
  EXPECT_EQ(Reminders(), 0);

  store_->away = "quern.schedules";
  EXPECT_THAT(InCart(remind), StatusIs(Code::kUnavailable));
}

TEST_F(UnsavedWorkTest, ASavedReminderReachesAShardThatWasUnavailable) {
  ASSERT_THAT(Add(), IsOk());
  ASSERT_THAT(Pay(), IsOk());
  store_->away = "quern.schedules";
  ASSERT_THAT(Add(), IsOk());
  store_->away.reset();

  system_->RunFor(3min);

  EXPECT_EQ(Content().ticks, 1);
}

TEST_F(UnsavedWorkTest, ACallWithAKeyStoresItsReplyInTheWriteOfItsReminder) {
  keep_replies_ = 1h;
  const auto add = [&] {
    const HeaderScope key({{kIdempotencyKeyHeader, "1"}});
    return Add();
  };
  for (int write = 1; write <= 4; ++write) {
    StartOnANewStore();
    store_->writes_left = write;
    add().IgnoreError();
    Start(kStart + 1s);

    EXPECT_THAT(add(), IsOk()) << write;
    system_->RunFor(3min);

    EXPECT_EQ(Content().items, 1);
    EXPECT_EQ(Content().ticks, 1);
  }
}

TEST_F(UnsavedWorkTest, AHandlerListsAndPausesTheReminderThatItHasSet) {
  const auto pause = [&](State<CartData>&) {
    EXPECT_THAT(Remind(), IsOk());
    return PauseSchedule(cart(), "expire");
  };

  ASSERT_THAT(InCart(pause), IsOk());

  EXPECT_TRUE(ListSchedules(cart()).value().at(0).paused);
}

TEST_F(UnsavedWorkTest, NoListingPauseOrFiberStoresTheChangesOfAnUpdateThatFails) {
  ASSERT_THAT(Add(), IsOk());
  const auto fails = [&](CartData&) {
    FiberGroup group;
    group.Go([&] { EXPECT_THAT(Forget(), IsOk()); });
    group.Wait().IgnoreError();
    EXPECT_THAT(SetSchedule(cart(), "other", When::After(1h)), IsOk());
    EXPECT_THAT(ListSchedules(cart()).value(),
                ::testing::ElementsAre(::testing::Field(&ScheduleInfo::name, "other")));
    return PauseSchedule(cart(), "other");
  };

  EXPECT_THAT(InCart([&](State<CartData>& data) { return data.Update(fails); }),
              StatusIs(Code::kFailedPrecondition, HasSubstr("after the update")));

  EXPECT_EQ(Reminders(), 1);
  EXPECT_EQ(ListSchedules(cart()).value().at(0).name, "expire");
}

TEST(UnsavedWorkInMemoryTest, AReminderIsRefusedIfOnlyTheStateOfItsGrainWouldLast) {
  MemoryStateCatalog lasting;  // to the system it looks like any other store
  testing::StepSystem system;
  CartScript remind = [&](State<CartData>&) {
    return SetSchedule(system.Grain<CartApi>("c"), "expire", When::After(1min));
  };
  ASSERT_THAT(system.Host<Cart>({.state_store = &lasting.store()}, &remind), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());

  EXPECT_THAT(system.Grain<CartApi>("c").Ask(Act{}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("SystemOptions::state_store")));
}

TEST_F(UnsavedWorkTest, AReminderThatCannotBeStoredIsRefusedAtOnce) {
  const auto set_many = [&](State<CartData>&) {
    Status set;
    for (int i = 0; set.ok(); ++i) {
      set = SetSchedule(cart(), std::to_string(i), When::After(1h), {std::string(4096, 'x')});
    }
    return set;
  };
  EXPECT_THAT(InCart(set_many), StatusIs(Code::kResourceExhausted, HasSubstr("save its state")));

  hosts_schedules_ = false;
  Start();
  EXPECT_THAT(Add(), StatusIs(Code::kFailedPrecondition, HasSubstr("HostSchedules()")));
}

}  // namespace quern::schedule_test::unsaved_work
