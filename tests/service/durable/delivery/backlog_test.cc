// Backlogs and overload of consumers and work pools, in virtual time.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/delivery.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::backlog_test {

using namespace std::chrono_literals;
using quern::testing::IsOk;
using quern::testing::StepSystem;
using Producer = ReliableProducer<int>;

// The behaviour of a consumer, and what it has done. Each message is the number of its sender.
struct Desk {
  Duration per_batch{};
  Duration per_message{};
  bool is_concurrent = false;
  std::function<Status(const Batch<int>&)> check = nullptr;
  int hangs_for = -1;  // the batches of this sender get no answer

  Marks marks = {};
  std::map<int, int> applied = {};
  int total = 0;
  std::vector<Deferred<Confirmation>> hanging = {};
};

struct Audit {};
struct Finish {
  size_t number = 0;
};
struct DeskApi : Protocol<Confirmation(Batch<int>), void(Audit), void(Finish)> {
  static constexpr std::string_view kKind = "desk";
};

class DeskGrain : public Grain<DeskApi> {
 public:
  explicit DeskGrain(Desk* desk) : desk_(*desk) {}

  void On(const Batch<int>& batch, Context& context, Deferred<Confirmation> reply) {
    if (const Status fit = desk_.check ? desk_.check(batch) : Status(); !fit.ok())
      return void(reply.Answer(fit));
    Duration work = desk_.per_batch;
    bool hangs = false;
    int fresh = 0;
    Confirmation done = desk_.marks.Apply(batch, [&](int sender) {
      hangs = sender == desk_.hangs_for;
      if (hangs) return absl::UnavailableError("hangs");
      work += desk_.per_message;
      ++desk_.applied[sender];
      ++fresh;
      return absl::OkStatus();
    });
    if (hangs) return desk_.hanging.push_back(std::move(reply));
    running_.emplace(++last_, Running{std::move(reply), std::move(done), fresh});
    if (desk_.is_concurrent) return void(After(work, Finish{last_}));
    context.Sleep(work).IgnoreError();
    On(Finish{last_});
  }

  void On(const Finish& finish) {
    Running batch = std::move(running_.extract(finish.number).mapped());
    batch.reply.Answer(std::move(batch.done));
    desk_.total += batch.fresh;
  }

  void On(const Audit&, Context& context) { context.Sleep(10ms).IgnoreError(); }

 private:
  struct Running {
    Deferred<Confirmation> reply;
    Confirmation done;
    int fresh = 0;
  };

  Desk& desk_;
  size_t last_ = 0;
  std::map<size_t, Running> running_;
};

struct Sell {
  int sender = 0;
  int count = 0;
};
struct ShopApi : Protocol<void(Sell)> {
  static constexpr std::string_view kKind = "shop";
};
struct Shop : Grain<ShopApi> {
  Status On(const Sell& sell, Context& context) {
    for (int i = 0; i < sell.count; ++i) state.Send(context.Grain<DeskApi>("main"), sell.sender);
    return state.Save();
  }
  StateWithOutbox<int, int> state{this};
};

class BacklogTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_THAT(system_.Host<DeskGrain>({.idle_timeout = 24h}, &desk_), IsOk());
  }
  void TearDown() override { desk_.hanging.clear(); }

  Ref<DeskApi> consumer() { return system_.Grain<DeskApi>("main"); }

  void Produce(int senders, int each, const ProducerOptions& options = {}) {
    for (int i = 0; i < senders; ++i) {
      const int sender = static_cast<int>(producers_.size());
      producers_.push_back(Producer::Open(system_, consumer(), options).value());
      for (int j = 0; j < each; ++j) ASSERT_THAT(producers_.back().TrySend(sender), IsOk());
    }
  }

  void FillOutboxes(int senders, int each) {
    ASSERT_THAT(system_.Host<Shop>(), IsOk());
    ASSERT_THAT(HostSchedules(system_), IsOk());
    for (int i = 0; i < senders; ++i) system_.Grain<ShopApi>(std::to_string(i)).Tell(Sell{i, each});
  }

  // Returns the seconds until so many messages are applied; at most 1,000.
  int SecondsUntil(int total) {
    int seconds = 0;
    for (; desk_.total < total && seconds < 1000; ++seconds) system_.RunFor(1s);
    EXPECT_EQ(desk_.total, total);
    return seconds;
  }

  Desk desk_;
  StepSystem system_{{.system = {.logger = &NullLogger()}}};
  std::vector<Producer> producers_;
};

TEST_F(BacklogTest, ManyProducersNeedAboutOneBatchEachIfTheConsumerIsSlowPerBatch) {
  desk_.per_batch = 10ms;

  Produce(1500, 200);

  EXPECT_LE(SecondsUntil(300'000), 20);
}

TEST_F(BacklogTest, BatchesAlsoGrowIfTheQueueIsJustTooShortToMakeThemLate) {
  desk_.per_batch = 30ms;

  Produce(30, 8192, {.window = 8192});

  EXPECT_LE(SecondsUntil(30 * 8192), 18);
}

TEST_F(BacklogTest, BatchesDoNotShrinkIfEvenTheSmallestTakesSeconds) {
  desk_.per_batch = 2s;

  Produce(40, 400);

  EXPECT_LE(SecondsUntil(16'000), 110);
}

TEST_F(BacklogTest, AConsumerThatIsSlowPerMessageStaysBusy) {
  desk_.per_batch = 20ms;
  desk_.per_message = 10ms;

  Produce(500, 100);

  EXPECT_LE(SecondsUntil(50'000), 550);
  uint64_t resent = 0;
  for (const Producer& producer : producers_) resent += producer.stats().resent;
  EXPECT_LE(resent, 5000);
}

// Producers with different timeouts share no slots, like those of different nodes.
TEST_F(BacklogTest, SendersThatShareNoSlotsGrowTheirBatchesSideBySide) {
  desk_.per_batch = 50ms;

  for (int node = 0; node < 10; ++node) Produce(100, 1000, {.confirm_timeout = 5s + node * 1ms});

  EXPECT_LE(SecondsUntil(1'000'000), 150);
}

TEST_F(BacklogTest, SendersThatShareNoSlotsKeepAConsumerBusyThatIsSlowPerMessage) {
  desk_.per_batch = 20ms;
  desk_.per_message = 10ms;

  for (int node = 0; node < 10; ++node) Produce(30, 200, {.confirm_timeout = 5s + node * 1ms});

  EXPECT_LE(SecondsUntil(60'000), 720);
}

TEST_F(BacklogTest, AConcurrentConsumerGetsManyBatchesAtOnce) {
  desk_.per_message = 100ms;
  desk_.is_concurrent = true;

  Produce(100, 1000);

  EXPECT_LE(SecondsUntil(100'000), 130);
}

TEST_F(BacklogTest, AnOutageLeavesNoSmallBatches) {
  desk_.per_batch = 100ms;
  desk_.check = [](const Batch<int>&) { return absl::UnavailableError("down"); };
  Produce(300, 200);
  system_.RunFor(1min);

  desk_.check = nullptr;

  EXPECT_LE(SecondsUntil(60'000), 40);
}

TEST_F(BacklogTest, ARareExceptionCostsOnlyAShortPause) {
  desk_.per_batch = 10ms;
  desk_.check = [batches = 0](const Batch<int>&) mutable {
    if (++batches % 50 == 0) throw std::runtime_error("rare");
    return absl::OkStatus();
  };

  Produce(200, 1000);

  EXPECT_LE(SecondsUntil(200'000), 10);
}

TEST_F(BacklogTest, AConsumerThatFailsOnLargeBatchesGetsSmallOnes) {
  desk_.per_batch = 10ms;
  desk_.check = [](const Batch<int>& batch) {
    return batch.parcel.messages.size() > 5 ? absl::ResourceExhaustedError("too many") : Status();
  };

  Produce(20, 200);

  EXPECT_LE(SecondsUntil(4000), 40);
}

TEST_F(BacklogTest, RefusalsOfAnOverloadedConsumerCostNoMessage) {
  desk_.per_batch = 10ms;
  Produce(300, 200, {.confirm_timeout = 1s, .tries = 1});

  for (int tick = 0; tick < 6000 && desk_.total < 60'000; ++tick) {
    for (int i = 0; i < 2; ++i) AskThen(consumer(), Audit{}, 1s, [](const Status&) {});
    system_.RunFor(10ms);
  }

  EXPECT_EQ(desk_.total, 60'000);
}

TEST_F(BacklogTest, ASenderWhoseBatchesHangDoesNotHoldUpTheOthers) {
  desk_.per_batch = 10ms;
  desk_.hangs_for = 0;
  Produce(1, 200);
  system_.RunFor(1min);

  Produce(300, 200);

  EXPECT_LE(SecondsUntil(60'000), 10);
}

TEST_F(BacklogTest, ProducersThatWaitForASilentConsumerGiveUpInTime) {
  desk_.per_batch = 1h;
  Produce(600, 1, {.give_up_after = 20s});

  system_.RunFor(40s);

  for (const Producer& producer : producers_) ASSERT_EQ(producer.stats().given_up, 1);
}

TEST_F(BacklogTest, AProducerThatWaitsForItsTurnFollowsARedirect) {
  desk_.per_batch = 1s;
  Produce(300, 1);
  system_.RunFor(100ms);

  ASSERT_THAT(producers_.back().Redirect(system_.Grain<DeskApi>("other")), IsOk());

  EXPECT_THAT(producers_.back().Flush(2s), IsOk());
}

TEST_F(BacklogTest, OutboxesNeedAboutOneBatchEachIfTheReceiverIsSlowPerBatch) {
  desk_.per_batch = 20ms;

  FillOutboxes(1000, 100);

  EXPECT_LE(SecondsUntil(100'000), 36);
}

TEST_F(BacklogTest, OutboxesKeepAReceiverBusyThatIsSlowPerMessage) {
  desk_.per_batch = 20ms;
  desk_.per_message = 10ms;

  FillOutboxes(200, 200);

  EXPECT_LE(SecondsUntil(40'000), 460);
}

// The parameter is the load, as a multiple of the capacity.
class LoadTest : public BacklogTest, public ::testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(TimesTheCapacity, LoadTest, ::testing::Values(2, 10));

TEST_P(LoadTest, AConsumerWorksAtItsCapacityForAllProducers) {
  desk_.per_batch = 5ms;
  desk_.per_message = 10ms;
  Produce(20, 0, {.window = 128});

  for (int tick = 0; tick < 600; ++tick) {
    for (int sender = 0; sender < 20; ++sender) {
      for (int i = 0; i < GetParam() * (sender == 0 ? 10 : 1); ++i)
        producers_[sender].TrySend(sender).IgnoreError();
    }
    system_.RunFor(200ms);
  }

  EXPECT_GE(desk_.total, 12'000 * 9 / 10);
  for (int sender = 0; sender < 20; ++sender) EXPECT_GE(desk_.applied[sender], 400) << sender;
}

// A caller that offers work as fast as it is accepted.
struct Flood {
  std::function<Status()> offer;
  Time until;
};
struct Flooder : Actor<Protocol<void(Flood)>> {
  void On(const Flood& flood, Context& context) {
    while (context.clock().Now() < flood.until) flood.offer().IgnoreError();
  }
};

struct JobApi : Protocol<void(int)> {};
struct JobWorker : Actor<JobApi> {
  explicit JobWorker(std::map<int, int>* its_done) : done(its_done) {}
  void On(const int& caller, Context& context) {
    context.Sleep(10ms).IgnoreError();
    ++(*done)[caller];
  }
  std::map<int, int>* done;
};

TEST_P(LoadTest, APoolWorksAtItsCapacityForAllCallers) {
  const int callers = 2 * GetParam();
  const auto pool = WorkPool<int>::Open(system_, {.capacity = 8}).value();
  for (int i = 0; i < 2; ++i)
    ASSERT_THAT(pool.AddWorker(system_.SpawnUnnamed<JobWorker>(&desk_.applied).value()), IsOk());
  int accepted = 0;

  for (int caller = 0; caller < callers; ++caller) {
    const auto offer = [&, caller] {
      const Status submitted = pool.Submit(caller, 1s);
      accepted += submitted.ok() ? 1 : 0;
      return submitted;
    };
    system_.SpawnUnnamed<Flooder>().value().Tell(Flood{offer, system_.clock().Now() + 10s});
  }
  system_.RunFor(15s);

  EXPECT_EQ(pool.stats().done, accepted);
  for (int caller = 0; caller < callers; ++caller)
    EXPECT_GE(desk_.applied[caller], 2000 / callers * 9 / 10) << caller;
}

TEST_P(LoadTest, TheCallersOfOneProducerTakeTurns) {
  desk_.per_message = 10ms;
  const int callers = 2 * GetParam();
  Produce(1, 0, {.window = 4});
  int accepted = 0;

  for (int caller = 0; caller < callers; ++caller) {
    const auto offer = [&, caller] {
      const Status sent = producers_[0].Send(caller, 1s).status();
      accepted += sent.ok() ? 1 : 0;
      return sent;
    };
    system_.SpawnUnnamed<Flooder>().value().Tell(Flood{offer, system_.clock().Now() + 20s});
  }
  system_.RunFor(25s);

  EXPECT_EQ(desk_.total, accepted);
  for (int caller = 0; caller < callers; ++caller)
    EXPECT_GE(desk_.applied[caller], 2000 / callers * 8 / 10) << caller;
}

TEST_F(BacklogTest, WorkThatWasRefusedAfterAWaitIsNotDoneLater) {
  desk_.per_batch = 2s;
  Produce(1, 1, {.window = 1});
  const auto pool = WorkPool<int>::Open(system_, {.capacity = 1}).value();
  ASSERT_THAT(pool.Submit(1), IsOk());

  EXPECT_TRUE(absl::IsResourceExhausted(producers_[0].Send(2, 1s).status()));
  EXPECT_TRUE(absl::IsResourceExhausted(pool.Submit(3, 1s)));
  ASSERT_THAT(pool.AddWorker(system_.SpawnUnnamed<JobWorker>(&desk_.applied).value()), IsOk());
  system_.RunFor(1min);

  EXPECT_EQ(desk_.applied, (std::map<int, int>{{0, 1}, {1, 1}}));
}

}  // namespace quern::backlog_test
