#include "quern/runtime/event_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/status/status.h>
#include <absl/synchronization/mutex.h>

#include "collecting_logger.h"
#include "event/event_hub.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"

namespace quern {

// Two types with the same name in the log, which ends at the first bracket. Libraries with hidden
// visibility have such pairs.
struct OfProgram {};
struct OfPlugin {};
template <typename Size, typename Library>
struct TwinEvent {};

namespace {

using ::testing::ElementsAre;
using testing::FakeClock;
using namespace std::chrono_literals;

struct Shipped {
  int order;
};
struct Unrelated {};
struct Nudge {};
struct Crash {};
struct Seen {};
struct PullOne {
  Duration timeout;
};

struct WorkApi : Protocol<int(Nudge), void(Crash)> {};
struct Work : Actor<WorkApi> {
  int On(const Nudge&) { return 1; }
  void On(const Crash&) { throw std::runtime_error("crash"); }
};

// Receives one kind of event as a message, and reads another kind from a queue.
struct AuditApi : Protocol<void(Shipped), std::vector<int>(Seen), std::string(PullOne)> {};
struct Audit : Actor<AuditApi> {
  explicit Audit(EventStream* events) : events_(events) {}
  void On(const Shipped& m) { orders_.push_back(m.order); }
  std::vector<int> On(const Seen&) { return orders_; }
  StatusOr<std::string> On(const PullOne& m) {
    auto queue = events_->Subscribe<ActorStopped>();
    if (!queue.ok()) return queue.status();
    StatusOr<ActorStopped> event = queue->Next(m.timeout);
    if (!event.ok()) return event.status();
    return event->path;
  }

  EventStream* events_;
  std::vector<int> orders_;
};

class EventStreamTest : public ::testing::Test {
 protected:
  std::vector<int> Drain(EventQueue<Shipped>& queue) {
    std::vector<int> orders;
    while (std::optional<Shipped> event = queue.TryNext()) orders.push_back(event->order);
    return orders;
  }

  FakeClock clock_;
  CollectingLogger logger_;
  System system_{SystemOptions{.name = "test", .workers = 2, .clock = &clock_, .logger = &logger_}};
  EventStream& events_ = system_.events();
};

TEST_F(EventStreamTest, AQueueGetsTheEventsOfItsTypeInOrder) {
  auto queue = events_.Subscribe<Shipped>().value();

  events_.Publish(Shipped{1});
  events_.Publish(Unrelated{});
  events_.Publish(Shipped{2});

  EXPECT_THAT(Drain(queue), ElementsAre(1, 2));
}

TEST_F(EventStreamTest, AFilterSelectsTheEvents) {
  auto queue =
      events_.Subscribe<Shipped>({.filter = [](const Shipped& e) { return e.order % 2 == 0; }})
          .value();

  for (int i = 0; i < 6; ++i) events_.Publish(Shipped{i});

  EXPECT_THAT(Drain(queue), ElementsAre(0, 2, 4));
}

TEST_F(EventStreamTest, AFullQueueDropsTheOldestAndCounts) {
  auto queue = events_.Subscribe<Shipped>({.filter = nullptr, .capacity = 2}).value();

  for (int i = 0; i < 5; ++i) events_.Publish(Shipped{i});

  EXPECT_EQ(queue.dropped(), 3u);
  EXPECT_THAT(Drain(queue), ElementsAre(3, 4));
}

TEST_F(EventStreamTest, AFullQueueDropsTheNewestIfConfigured) {
  auto queue =
      events_
          .Subscribe<Shipped>({.filter = nullptr, .capacity = 2, .overflow = Overflow::kDropNewest})
          .value();

  for (int i = 0; i < 5; ++i) events_.Publish(Shipped{i});

  EXPECT_EQ(queue.dropped(), 3u);
  EXPECT_THAT(Drain(queue), ElementsAre(0, 1));
}

TEST_F(EventStreamTest, AnActorGetsEventsAsMessages) {
  auto audit = system_.Spawn<Audit>("audit", &events_).value();
  auto subscription = events_.Subscribe<Shipped>(audit).value();

  events_.Publish(Shipped{1});
  events_.Publish(Shipped{2});

  EXPECT_THAT(audit.Ask(Seen{}).value(), ElementsAre(1, 2));
  EXPECT_TRUE(subscription.active());
}

TEST_F(EventStreamTest, ASubscriptionEndsWithItsActor) {
  auto audit = system_.Spawn<Audit>("audit", &events_).value();
  auto subscription = events_.Subscribe<Shipped>(audit).value();
  audit.Stop();
  system_.WaitUntilQuiet();

  events_.Publish(Shipped{1});

  EXPECT_FALSE(subscription.active());
  EXPECT_FALSE(events_.Wanted<Shipped>());
}

TEST_F(EventStreamTest, ACallbackRunsUntilItsSubscriptionIsDestroyed) {
  std::vector<int> orders;
  {
    auto subscription =
        events_.Subscribe<Shipped>([&](const Shipped& e) { orders.push_back(e.order); }).value();
    events_.Publish(Shipped{1});
  }

  events_.Publish(Shipped{2});

  EXPECT_THAT(orders, ElementsAre(1));
}

// The first subscriber ends the other subscriptions after the publisher has found them.
TEST_F(EventStreamTest, NoFilterRunsAfterItsSubscriptionIsDestroyed) {
  int filtered = 0;
  const SubscribeOptions<Shipped> options{.filter = [&](const Shipped&) { return ++filtered > 0; }};
  std::optional<EventSubscription> called;
  std::optional<EventQueue<Shipped>> pulled;
  auto first = events_.Subscribe<Shipped>([&](const Shipped&) {
    called.reset();
    pulled.reset();
  });
  called = events_.Subscribe<Shipped>([](const Shipped&) {}, options).value();
  pulled = events_.Subscribe<Shipped>(options).value();

  events_.Publish(Shipped{1});

  EXPECT_EQ(filtered, 0);
}

TEST_F(EventStreamTest, AnExceptionInACallbackIsCaughtAndCounted) {
  auto bad = events_.Subscribe<Shipped>([](const Shipped&) { throw std::runtime_error("bad"); });
  auto queue = events_.Subscribe<Shipped>().value();

  events_.Publish(Shipped{1});

  EXPECT_EQ(bad.value().dropped(), 1u);
  EXPECT_TRUE(bad.value().active());
  EXPECT_THAT(Drain(queue), ElementsAre(1));
}

TEST_F(EventStreamTest, NoEventIsCreatedWithoutASubscriber) {
  int made = 0;
  const auto make = [&] { return Shipped{++made}; };

  events_.PublishWith(make);
  {
    auto queue = events_.Subscribe<Shipped>().value();
  }
  events_.PublishWith(make);

  EXPECT_EQ(made, 0);
}

TEST_F(EventStreamTest, NextWaitsOnAPlainThread) {
  auto queue = events_.Subscribe<Shipped>().value();
  StatusOr<Shipped> got = absl::UnknownError("");
  std::thread reader([&] { got = queue.Next(); });

  events_.Publish(Shipped{7});
  reader.join();

  EXPECT_EQ(got.value().order, 7);
}

TEST_F(EventStreamTest, NextWaitsInAHandler) {
  auto audit = system_.Spawn<Audit>("audit", &events_).value();
  auto work = system_.Spawn<Work>("work").value();
  StatusOr<std::string> got = absl::UnknownError("");
  std::thread asker([&] { got = audit.Ask(PullOne{EventQueue<ActorStopped>::kNoTimeout}); });
  while (!events_.Wanted<ActorStopped>()) std::this_thread::yield();

  work.Stop();
  asker.join();

  EXPECT_EQ(got.value(), "/work");
}

TEST_F(EventStreamTest, NextEndsAtItsTimeout) {
  auto queue = events_.Subscribe<Shipped>().value();
  auto audit = system_.Spawn<Audit>("audit", &events_).value();

  EXPECT_TRUE(absl::IsDeadlineExceeded(queue.Next(0s).status()));
  EXPECT_TRUE(absl::IsDeadlineExceeded(audit.Ask(PullOne{0s}).status()));
}

TEST_F(EventStreamTest, AStopCancelsAHandlerThatWaitsForAnEvent) {
  auto audit = system_.Spawn<Audit>("audit", &events_).value();
  Status got;
  std::thread asker(
      [&] { got = audit.Ask(PullOne{EventQueue<ActorStopped>::kNoTimeout}).status(); });
  while (!events_.Wanted<ActorStopped>()) std::this_thread::yield();

  audit.Stop();
  asker.join();

  EXPECT_TRUE(absl::IsCancelled(got)) << got;
}

TEST_F(EventStreamTest, AQueueOutlivesItsSystem) {
  std::optional<System> system(std::in_place, "short");
  auto queue = system->events().Subscribe<Shipped>().value();
  system->events().Publish(Shipped{1});

  system.reset();

  EXPECT_EQ(queue.Next().value().order, 1);
  EXPECT_TRUE(absl::IsUnavailable(queue.Next().status()));
}

TEST_F(EventStreamTest, SubscribingFailsAfterTheSystemHasStopped) {
  system_.Stop();

  EXPECT_TRUE(absl::IsUnavailable(events_.Subscribe<Shipped>().status()));
  EXPECT_TRUE(absl::IsUnavailable(events_.Subscribe<Shipped>([](const Shipped&) {}).status()));
}

TEST_F(EventStreamTest, CapacityIsBounded) {
  EXPECT_TRUE(absl::IsInvalidArgument(
      events_.Subscribe<Shipped>({.filter = nullptr, .capacity = 0}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(
      events_.Subscribe<Shipped>({.filter = nullptr, .capacity = kEventQueueMax + 1}).status()));
}

TEST_F(EventStreamTest, AnEmptyRefCannotSubscribe) {
  EXPECT_TRUE(absl::IsInvalidArgument(events_.Subscribe<Shipped>(Ref<AuditApi>()).status()));
}

// A hub of its own, because a test cannot afford kEventSubscriptionsMax subscriptions.
TEST_F(EventStreamTest, SubscriptionsAreBounded) {
  internal::EventHub hub(/*subscriptions_max=*/1);
  const auto first = std::make_shared<internal::EventCallbackSink>(nullptr, nullptr);
  const auto second = std::make_shared<internal::EventCallbackSink>(nullptr, nullptr);
  ASSERT_TRUE(hub.Add(internal::kEventType<Shipped>, *first).ok());

  const Status refused = hub.Add(internal::kEventType<Unrelated>, *second);
  EXPECT_TRUE(absl::IsResourceExhausted(refused));
  EXPECT_NE(refused.message().find("let one actor subscribe and tell the others"),
            absl::string_view::npos);
  hub.End(first);
  EXPECT_TRUE(hub.Add(internal::kEventType<Unrelated>, *second).ok());
}

TEST_F(EventStreamTest, EachChangeInTheLifeOfAnActorIsPublished) {
  std::vector<std::string> told;
  absl::Mutex mutex;
  const auto tell = [&](std::string what, const auto& e) {
    EXPECT_THAT(e.actor_class, ::testing::EndsWith("Work"));
    absl::MutexLock lock(&mutex);
    told.push_back(std::move(what) + " " + e.path);
  };
  auto a = events_.Subscribe<ActorStarted>([&](const ActorStarted& e) { tell("started", e); });
  auto b = events_.Subscribe<ActorFailed>([&](const ActorFailed& e) { tell("failed", e); });
  auto c =
      events_.Subscribe<ActorRestarted>([&](const ActorRestarted& e) { tell("restarted", e); });
  auto d =
      events_.Subscribe<ActorPassivated>([&](const ActorPassivated& e) { tell("passivated", e); });
  auto e = events_.Subscribe<ActorStopped>([&](const ActorStopped& s) { tell("stopped", s); });

  auto work = system_.Spawn<Work>(SpawnOptions{.passivate_after = 60s}, "work").value();
  EXPECT_TRUE(absl::IsUnknown(work.Ask(Crash{})));
  system_.WaitUntilQuiet();
  clock_.AdvanceBy(kRestartBackoffMin);
  system_.WaitUntilQuiet();
  clock_.AdvanceBy(60s);
  system_.WaitUntilQuiet();

  EXPECT_THAT(told, ElementsAre("started /work", "failed /work", "restarted /work",
                                "passivated /work", "stopped /work"));
}

TEST_F(EventStreamTest, ASubscriptionToATypeWithTheSameNameIsReported) {
  const auto twins = events_.Subscribe<TwinEvent<int[1], OfPlugin>>().value();
  const auto others = events_.Subscribe<Shipped>().value();

  events_.Publish(Unrelated{});
  EXPECT_EQ(logger_.Count("a subscription receives no events"), 0u);
  for (int i = 0; i < 3; ++i) events_.Publish(TwinEvent<int[1], OfProgram>());

  EXPECT_EQ(logger_.Count("a subscription receives no events type=quern::TwinEvent"), 1u);
  EXPECT_EQ(logger_.Count("Give the type default visibility"), 1u);
}

TEST_F(EventStreamTest, ConcurrentPublishersLoseNoEvent) {
  constexpr int kThreads = 4;
  constexpr int kEach = 2000;
  auto queue =
      events_.Subscribe<Shipped>({.filter = nullptr, .capacity = kThreads * kEach}).value();

  std::vector<std::thread> publishers;
  for (int t = 0; t < kThreads; ++t) {
    publishers.emplace_back([&] {
      for (int i = 0; i < kEach; ++i) events_.Publish(Shipped{i});
    });
  }
  int64_t sum = 0;
  for (int i = 0; i < kThreads * kEach; ++i) sum += queue.Next().value().order;
  for (std::thread& publisher : publishers) publisher.join();

  EXPECT_EQ(sum, int64_t{kThreads} * kEach * (kEach - 1) / 2);
  EXPECT_EQ(queue.dropped(), 0u);
}

}  // namespace
}  // namespace quern
