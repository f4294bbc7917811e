// The end of an activation whose handlers are suspended, and the fate of its state.

#include <chrono>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "grain_reentrancy_kit.h"

namespace quern::testing {

using namespace std::chrono_literals;

class GrainDeactivationTest : public ReentrantGrains {};

// ---- The end of an activation

TEST_F(GrainDeactivationTest, DeactivateLetsSuspendedHandlersFinish) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  Pending<int64_t> waits = grain.AskAsync(AskNap(1, 50ms), 1h);
  system_.WaitUntilQuiet();

  EXPECT_TRUE(system_.Deactivate(grain).ok());
  system_.WaitUntilQuiet();
  for (const char* text : {"a", "b"}) EXPECT_EQ(grain.Tell(Note{text}), TellResult::kAccepted);
  EXPECT_EQ(Journal(), "made, begin 1");
  EXPECT_EQ(system_.ListGrains().grains.at(0).messages, 3u);
  Pass(100ms);

  EXPECT_EQ(Journal(), "made, begin 1, end 1, deactivated OK, destroyed, made, a, b");
  EXPECT_EQ(waits.Await().value(), 1);
}

TEST_F(GrainDeactivationTest, DeactivateSoonWaitsForSuspendedHandlers) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  grain.Tell(AskNap(1, 50ms));

  ASSERT_TRUE(grain.Ask(Leaving()).ok());
  grain.Tell(Note{"after"});
  Pass(100ms);

  EXPECT_EQ(Journal(), "made, begin 1, end 1, deactivated OK, destroyed, made, after");
}

TEST_F(GrainDeactivationTest, AsksThatASuspendedHandlerNeedsAreStillHandled) {
  auto a = Hosted(Reentrancy::kAllowAll, {.kind = "a"});
  auto b = Hosted(Reentrancy::kAllowAll, {.kind = "b"});
  const Do back{[&, a](Doer&, Context&) -> StatusOr<int64_t> {
    if (auto nap = NewNapper().Ask(Nap{0, 50ms}, 1h); !nap.ok()) return nap;
    a.Tell(Note{"told before"});
    return a.Ask(Do{[](Doer& self, Context&) {
                   self.Write("asked back");
                   return 7;
                 }},
                 1h);
  }};
  Pending<int64_t> asked = a.AskAsync(Asking(b, back), 1h);
  system_.WaitUntilQuiet();

  EXPECT_TRUE(system_.Deactivate(a).ok());
  system_.WaitUntilQuiet();
  a.Tell(Note{"of somebody else"});
  Pass(100ms);

  EXPECT_EQ(asked.Await().value(), 7);
  EXPECT_EQ(Journal(),
            "made, made, told before, asked back, deactivated OK, destroyed, made, "
            "of somebody else");
}

TEST_F(GrainDeactivationTest, MessagesSetAsideCountAgainstTheCapacity) {
  auto grain = Hosted(Reentrancy::kAllowAll, {.mailbox_capacity = 2});
  grain.Tell(AskNap(1, 50ms));
  system_.WaitUntilQuiet();
  EXPECT_TRUE(system_.Deactivate(grain).ok());

  int accepted = 0;
  for (int i = 0; i < 10; ++i) {
    system_.WaitUntilQuiet();
    if (grain.Tell(Note{absl::StrCat(i)}) == TellResult::kAccepted) ++accepted;
  }
  EXPECT_EQ(accepted, 4) << "two are put aside, two wait";
  Pass(100ms);

  EXPECT_EQ(Journal(), "made, begin 1, end 1, deactivated OK, destroyed, made, 0, 1, 2, 3");
}

TEST_F(GrainDeactivationTest, AFailureCancelsSuspendedHandlers) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  Pending<int64_t> waits = grain.AskAsync(AskNap(1, 1h), 2h);
  system_.WaitUntilQuiet();

  grain.Tell(Throwing());
  grain.Tell(Note{"after"});

  EXPECT_EQ(Journal(),
            "made, begin 1, CANCELLED cancelled 1, deactivated UNKNOWN, destroyed, made, "
            "after");
  EXPECT_EQ(OutcomeOf(waits.Await()), "CANCELLED cancelled");
}

TEST_F(GrainDeactivationTest, AHandlerThatFailsAfterAWaitEndsTheActivation) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  grain.Tell(Do{[napper = NewNapper()](Doer&, Context&) -> StatusOr<int64_t> {
    (void)napper.Ask(Nap{1, 50ms}, 1h);
    throw std::runtime_error("boom");
  }});
  grain.Tell(AskNap(2, 1h));
  Pass(60ms);
  grain.Tell(Note{"after"});

  EXPECT_EQ(Journal(),
            "made, begin 2, CANCELLED cancelled 2, deactivated UNKNOWN, destroyed, made, "
            "after");
}

TEST_F(GrainDeactivationTest, AFailureReplacesTheReasonOfARequestedEnd) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  grain.Tell(Do{[napper = NewNapper()](Doer&, Context&) -> StatusOr<int64_t> {
    (void)napper.Ask(Nap{1, 50ms}, 1h);
    throw std::runtime_error("boom");
  }});
  system_.WaitUntilQuiet();

  EXPECT_TRUE(system_.Deactivate(grain).ok());
  Pass(60ms);

  EXPECT_EQ(Journal(), "made, deactivated UNKNOWN, destroyed");
}

TEST_F(GrainDeactivationTest, AStopCancelsSuspendedHandlers) {
  auto grain = Hosted(Reentrancy::kAllowAll);
  grain.Tell(AskNap(1, 1h));
  grain.Tell(AskNap(2, 1h));
  system_.WaitUntilQuiet();

  system_.Stop();

  EXPECT_EQ(scene_.journal.Text(),
            "made, begin 1, begin 2, CANCELLED cancelled 1, "
            "CANCELLED cancelled 2, deactivated CANCELLED, destroyed");
}

TEST_F(GrainDeactivationTest, AGrainWithASuspendedHandlerIsNotIdle) {
  auto grain = Hosted(Reentrancy::kAllowAll, {.idle_timeout = 100ms});
  grain.Tell(AskNap(1, 500ms));
  grain.Tell(Note{"next"});

  Pass(510ms);
  EXPECT_EQ(Journal(), "made, begin 1, next, end 1");
  Pass(100ms);

  EXPECT_EQ(Journal(), "made, begin 1, next, end 1, deactivated OK, destroyed");
}

TEST_F(GrainDeactivationTest, AnAskBackDuringOnDeactivateFailsAtOnce) {
  auto a = Hosted(Reentrancy::kAllowAll, {.kind = "a"});
  auto b = Hosted(Reentrancy::kAllowAll, {.kind = "b"});
  ASSERT_TRUE(a.Ask(Returning(0)).ok());
  bool first = true;
  scene_.on_deactivate = [&](const Status&) {
    if (!std::exchange(first, false)) return;
    scene_.journal.Add(OutcomeOf(b.Ask(Asking(a, Returning(1)), 1h)));
  };

  EXPECT_TRUE(system_.Deactivate(a).ok());

  EXPECT_EQ(Journal(), "made, deactivated OK, made, FAILED_PRECONDITION ask_cycle, destroyed");
  EXPECT_EQ(a.Ask(Returning(2)).value(), 2);
  system_.Stop();
}

TEST_F(GrainDeactivationTest, AnAskBackFromAnotherNodeDuringOnDeactivateFailsAtOnce) {
  const GrainId id("a", "a");
  auto a = Hosted(Reentrancy::kOff, {.kind = "a"});
  KeepingRouter router;
  NetworkPort& port = system_.network_port();
  port.SetRouter(&router);
  port.Activate(id, Epoch{.counter = 1}, [](const StatusOr<ActivationInfo>&) {});
  system_.WaitUntilQuiet();
  const Ref<DoerApi> far = system_.Grain<DoerApi>("far", "elsewhere");
  scene_.on_deactivate = [far](const Status&) { (void)far.Ask(Note{"there"}, 1h); };
  port.Deactivate(id, absl::OkStatus());
  RemoteMessage asked = router.Take().second;
  InboundMessage back;
  back.kind = "a";
  back.type_name = "test.Note";
  back.call_chain = asked.call_chain();
  std::string outcome;
  back.on_reply = [&](const EncodedReply& reply) { outcome = OutcomeOf(reply.status); };
  RemoteMessage inbound = port.Decode(std::move(back)).value();

  const GrainDelivery delivery = port.DeliverToGrain(id, {}, inbound);

  EXPECT_EQ(delivery.outcome, GrainDelivery::Outcome::kRefused);
  EXPECT_EQ(outcome, "FAILED_PRECONDITION ask_cycle");
  std::move(asked).Complete("", {});
  system_.Stop();
  port.SetRouter(nullptr);
}

// ---- Its state

// Keeps every write to itself until it is released.
class HoldingStore : public FaultyStore {
 public:
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    absl::MutexLock lock(&mutex_);
    held_.push_back([=, this, snapshot = std::move(snapshot), done = std::move(done)]() mutable {
      FaultyStore::Save(claim, std::move(snapshot), timeout, std::move(done));
    });
  }
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override {
    absl::MutexLock lock(&mutex_);
    held_.push_back([=, this] { FaultyStore::Clear(claim, timeout, done); });
  }
  size_t held() {
    absl::MutexLock lock(&mutex_);
    return held_.size();
  }
  void Release() {
    std::function<void()> save;
    {
      absl::MutexLock lock(&mutex_);
      save = std::move(held_.front());
      held_.pop_front();
    }
    save();
  }

 private:
  absl::Mutex mutex_;
  std::deque<std::function<void()>> held_ ABSL_GUARDED_BY(mutex_);
};

TEST_F(GrainDeactivationTest, ConcurrentHandlersSaveOneAfterTheOther) {
  HoldingStore store;
  auto grain = Hosted(Reentrancy::kAllowAll, {.state_store = &store});
  const auto add = [&](int64_t amount) {
    return Do{[amount, napper = NewNapper()](Doer& self, Context&) -> StatusOr<int64_t> {
      if (auto nap = napper.Ask(Nap{0, 10ms}, 1h); !nap.ok()) return nap;
      *self.total += amount;
      return self.total.SaveThen(amount);
    }};
  };
  std::vector<Pending<int64_t>> added;
  for (int64_t i = 1; i <= 20; ++i) added.push_back(grain.AskAsync(add(i), 1h));
  Pass(20ms);

  for (int64_t i = 1; i <= 20; ++i) {
    system_.WaitUntilQuiet();
    ASSERT_EQ(store.held(), 1u);
    store.Release();
  }
  for (int64_t i = 1; i <= 20; ++i) {
    EXPECT_EQ(added[static_cast<size_t>(i - 1)].Await().value(), i);
  }
  ASSERT_TRUE(grain.Ask(Leaving()).ok());

  EXPECT_EQ(grain.Ask(Do{[](Doer& self, Context&) { return *self.total; }}).value(), 210);
  EXPECT_EQ(store.refused_writes(), 0u);
  system_.Stop();
}

// Handlers that write after they have waited for an answer.
class InterleavedWriteTest : public ReentrantGrains {
 protected:
  ~InterleavedWriteTest() override { system_.Stop(); }

  Pending<int64_t> AfterNap(Duration nap, std::function<Status(State<int64_t>&)> write) {
    const auto body = [=, napper = NewNapper()](Doer& self, Context&) -> StatusOr<int64_t> {
      if (auto slept = napper.Ask(Nap{0, nap}, 1h); !slept.ok()) return slept;
      if (Status written = write(self.total); !written.ok()) return written;
      return 0;
    };
    return grain_.AskAsync(Do{body}, 1h);
  }
  Pending<int64_t> AddAfter(Duration nap, int64_t amount) {
    return AfterNap(nap, [amount](State<int64_t>& total) {
      *total += amount;
      total.set_mark("till", total.mark("till") + 1);
      return total.Save();
    });
  }
  Pending<int64_t> ClearAfter(Duration nap) {
    return AfterNap(nap, [](State<int64_t>& total) { return total.Clear(); });
  }
  void ReleaseWrite() {
    ASSERT_EQ(writes_.held(), 1u);
    writes_.Release();
    system_.WaitUntilQuiet();
  }
  // Returns the value and the mark that a new activation finds.
  std::string Stored() {
    grain_.Tell(Leaving());
    system_.WaitUntilQuiet();
    scene_.journal.Clear();
    grain_.Tell(Do{[](Doer& self, Context&) {
      self.Write(absl::StrCat("total ", *self.total, " mark ", self.total.mark("till")));
      return 0;
    }});
    return Journal();
  }

  HoldingStore writes_;
  const Ref<DoerApi> grain_ = Hosted(Reentrancy::kAllowAll, {.state_store = &writes_});
};

TEST_F(InterleavedWriteTest, AChangeDuringAClearIsKept) {
  Pending<int64_t> before = AddAfter(10ms, 1);
  Pending<int64_t> cleared = ClearAfter(30ms);
  Pending<int64_t> after = AddAfter(50ms, 20);
  Pass(100ms);

  for (int i = 0; i < 3; ++i) ReleaseWrite();

  EXPECT_TRUE(after.Await().ok());
  EXPECT_EQ(Stored(), "made, total 20 mark 1");
}

Status NoDiskAfterAnAsk() {
  return absl::DeadlineExceededError(
      "no disk; the handler had saved or sent something before, which a retry would repeat");
}

TEST_F(InterleavedWriteTest, AClearThatFailsLeavesTheSavesBeforeIt) {
  Pending<int64_t> first = AddAfter(10ms, 1);
  Pending<int64_t> second = AddAfter(30ms, 20);
  Pending<int64_t> cleared = ClearAfter(50ms);
  Pass(100ms);

  for (int i = 0; i < 2; ++i) ReleaseWrite();
  writes_.FailNext(absl::UnavailableError("no disk"));
  ReleaseWrite();

  EXPECT_EQ(cleared.Await().status(), NoDiskAfterAnAsk());
  EXPECT_EQ(Stored(), "made, total 21 mark 2");
}

TEST_F(InterleavedWriteTest, NoHandlerBeginsDuringAWrite) {
  Pending<int64_t> added = AddAfter(10ms, 1);
  Pending<int64_t> cleared = ClearAfter(30ms);
  Pass(50ms);

  grain_.Tell(Note{"next"});

  EXPECT_EQ(Journal(), "made");
  ReleaseWrite();
  EXPECT_EQ(Journal(), "made");
  ReleaseWrite();
  EXPECT_EQ(Journal(), "made, next");
}

TEST_F(GrainDeactivationTest, AFailedSaveFailsAllSuspendedHandlers) {
  auto grain = Hosted(Reentrancy::kAllowAll, {.state_store = &store_});
  Pending<int64_t> waits = grain.AskAsync(Do{[napper = NewNapper()](Doer& self, Context&) {
                                            (void)napper.Ask(Nap{1, 1h}, 2h);
                                            return *self.total;  // the failed save ended the state
                                          }},
                                          2h);
  system_.WaitUntilQuiet();
  store_.FailNext(absl::UnavailableError("no disk"));

  Pending<int64_t> saves =
      grain.AskAsync(Do{[napper = NewNapper()](Doer& self, Context&) {
                       *self.total = 99;
                       (void)self.total.Save();
                       self.Write("not saved");
                       (void)napper.Ask(Nap{1, 50ms}, 1h);  // others might run now
                       return 1;
                     }},
                     2h);
  grain.Tell(Note{"after"});
  EXPECT_EQ(Journal(), "made, not saved");
  Pass(60ms);

  EXPECT_EQ(saves.Await().status().message(), "no disk");
  EXPECT_EQ(waits.Await().status(), NoDiskAfterAnAsk());
  EXPECT_EQ(Journal(), "made, not saved, deactivated UNAVAILABLE, destroyed, made, after");
  EXPECT_EQ(grain.Ask(Do{[](Doer& self, Context&) { return *self.total; }}).value(), 0);
}

}  // namespace quern::testing
