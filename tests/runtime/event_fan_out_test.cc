// One event goes to many subscribers, while subscriptions begin and end.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/synchronization/notification.h>

#include "collecting_logger.h"
#include "quern/quern.h"
#include "quern/runtime/header_scope.h"

namespace quern::event_fan_out_test {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;

struct Copies {
  std::atomic<int> made{0};
  std::atomic<int> alive{0};
  std::atomic<bool> fail{false};
};

// An event that counts its copies. A move leaves it without its text.
struct Report {
  Report(Copies* counts, std::string its) : copies(counts), text(std::move(its)) {
    ++copies->alive;
  }
  Report(const Report& other) : copies(other.copies), text(other.text) {
    if (copies->fail) throw std::runtime_error("no copy");
    ++copies->made;
    ++copies->alive;
  }
  Report(Report&& other) noexcept : copies(other.copies), text(std::exchange(other.text, {})) {
    ++copies->alive;
  }
  ~Report() { --copies->alive; }

  Copies* copies;
  std::string text;
};
struct Tick {
  int number;
};
// A large event without a destructor.
struct Table {
  std::array<int, 500> cells;
};
struct Seen {};
struct Script {
  std::function<void(Context&)> body;
};

struct ReaderApi
    : Protocol<void(Report), void(Tick), void(Table), std::string(Seen), void(Script)> {};
struct Reader : Actor<ReaderApi> {
  void On(const Report& m) { seen_ += m.text; }
  void On(const Tick& m, Context& context) {
    seen_ += std::to_string(m.number) + std::string(context.headers().Find("tenant"));
  }
  void On(const Table& m) { seen_ += std::to_string(m.cells.back()); }
  std::string On(const Seen&) { return seen_; }
  void On(const Script& m, Context& context) { m.body(context); }

  std::string seen_;
};

struct TakerApi : Protocol<void(Report), void(Table), std::string(Seen)> {};
struct Taker : Actor<TakerApi> {
  void On(Report&& m) { seen_ += std::exchange(m.text, "spoiled"); }
  void On(Table&& m) { seen_ += std::to_string(std::exchange(m.cells.back(), -1)); }
  std::string On(const Seen&) { return seen_; }

  std::string seen_;
};

struct Forwarder : Actor<Protocol<void(Report)>> {
  explicit Forwarder(Ref<TakerApi> to) : to_(std::move(to)) {}
  Status On(const Report&, Context& context) { return context.Forward(to_); }

  Ref<TakerApi> to_;
};

class EventFanOutTest : public ::testing::Test {
 protected:
  template <typename A, typename E>
  auto Subscribed(const SpawnOptions& options = {}) {
    auto actor = system_.Spawn<A>(options, "a" + std::to_string(subscriptions_.size())).value();
    subscriptions_.push_back(events_.Subscribe<E>(actor).value());
    return actor;
  }
  template <typename E>
  std::vector<Ref<ReaderApi>> Readers(int count) {
    std::vector<Ref<ReaderApi>> readers;
    readers.reserve(count);
    for (int i = 0; i < count; ++i) readers.push_back(Subscribed<Reader, E>());
    system_.WaitUntilQuiet();
    return readers;
  }
  static std::vector<std::string> SeenBy(const std::vector<Ref<ReaderApi>>& readers) {
    std::vector<std::string> seen;
    seen.reserve(readers.size());
    for (const auto& reader : readers) seen.push_back(reader.Ask(Seen{}).value());
    return seen;
  }
  void InAHandler(std::function<void(Context&)> body) {
    ASSERT_TRUE(system_.Spawn<Reader>("publisher").value().Ask(Script{std::move(body)}).ok());
  }

  Copies copies_;
  CollectingLogger logger_;
  System system_{SystemOptions{.name = "test", .workers = 2, .logger = &logger_}};
  EventStream& events_ = system_.events();
  std::vector<EventSubscription> subscriptions_;
};

TEST_F(EventFanOutTest, ActorsShareOneValueWhichEndsWithItsLastHandler) {
  const auto readers = Readers<Report>(300);

  events_.Publish(Report(&copies_, "a"));
  InAHandler([&](Context&) { events_.Publish(Report(&copies_, "b")); });

  EXPECT_THAT(SeenBy(readers), Each("ab"));
  EXPECT_EQ(copies_.made, 0);
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, AHandlerThatMayChangeTheEventGetsItsOwnCopy) {
  const auto taker = Subscribed<Taker, Report>();
  auto queue = events_.Subscribe<Report>().value();

  events_.Publish(Report(&copies_, "a"));

  EXPECT_EQ(taker.Ask(Seen{}).value(), "a");
  EXPECT_EQ(copies_.made, 1);
  EXPECT_EQ(queue.TryNext().value().text, "a");
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, ALargePlainEventIsSharedAndProtectedToo) {
  const auto taker = Subscribed<Taker, Table>();
  const auto readers = Readers<Table>(3);
  auto queue = events_.Subscribe<Table>().value();
  Table table{};
  table.cells.back() = 7;

  events_.Publish(table);

  EXPECT_EQ(taker.Ask(Seen{}).value(), "7");
  EXPECT_THAT(SeenBy(readers), Each("7"));
  EXPECT_EQ(queue.TryNext().value().cells.back(), 7);
}

TEST_F(EventFanOutTest, AForwardedEventIsCopiedOnlyForTheHandlerThatTakesIt) {
  const auto taker = system_.Spawn<Taker>("taker").value();
  const auto subscription =
      events_.Subscribe<Report>(system_.Spawn<Forwarder>("forwarder", taker).value()).value();

  events_.Publish(Report(&copies_, "a"));
  system_.WaitUntilQuiet();

  EXPECT_EQ(taker.Ask(Seen{}).value(), "a");
  EXPECT_EQ(copies_.made, 1);
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, ACopyThatThrowsFailsOnlyTheActorThatNeedsIt) {
  const auto taker = Subscribed<Taker, Report>({.supervisor = Directive::kResume});
  const auto readers = Readers<Report>(1);
  copies_.fail = true;

  events_.Publish(Report(&copies_, "a"));

  EXPECT_EQ(taker.Ask(Seen{}).value(), "");
  EXPECT_THAT(SeenBy(readers), ElementsAre("a"));
  EXPECT_EQ(logger_.Count("threw: no copy"), 1u);
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, AnEventThatNoHandlerGetsIsFreed) {
  const auto stopped = Subscribed<Reader, Report>();
  const auto suspended = Subscribed<Reader, Report>();
  ASSERT_TRUE(stopped.StopAndWait(Duration::max()).ok());
  ASSERT_TRUE(suspended.Suspend().ok());
  system_.WaitUntilQuiet();

  events_.Publish(Report(&copies_, "a"));
  ASSERT_TRUE(suspended.StopAndWait(Duration::max()).ok());

  EXPECT_EQ(system_.dead_letters(), 2u);
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, EventsKeepTheirOrderWithTheTellsOfTheirPublisher) {
  const auto readers = Readers<Tick>(1);

  InAHandler([&](Context&) {
    for (int i = 0; i < 7; ++i) readers[0].Tell(Tick{i});  // the last ones are held for a batch
    events_.Publish(Tick{7});
    readers[0].Tell(Tick{8});
  });

  EXPECT_THAT(SeenBy(readers), ElementsAre("012345678"));
}

TEST_F(EventFanOutTest, ARowOfEventsArrivesInOrderBeforeTheReplyOfItsHandler) {
  const auto readers = Readers<Report>(300);
  std::string all;

  InAHandler([&](Context&) {
    for (int i = 0; i < 150; ++i) {
      all += std::to_string(i);
      events_.Publish(Report(&copies_, std::to_string(i)));
      if (i != 100) continue;
      all += '-';
      for (const auto& reader : readers) reader.Tell(Report(&copies_, "-"));
    }
  });

  EXPECT_THAT(SeenBy(readers), Each(all));
  system_.WaitUntilQuiet();
  EXPECT_EQ(copies_.made, 0);
  EXPECT_EQ(copies_.alive, 0);
}

TEST_F(EventFanOutTest, AnActorGetsThePartOfARowDuringWhichItIsSubscribed) {
  const auto readers = Readers<Tick>(20);
  const auto late = system_.Spawn<Reader>("late").value();

  InAHandler([&](Context&) {
    for (int i = 0; i < 10; ++i) {
      if (i == 6) subscriptions_.front() = {};
      if (i == 8) subscriptions_.push_back(events_.Subscribe<Tick>(late).value());
      events_.Publish(Tick{i});
    }
  });

  EXPECT_THAT(SeenBy({readers[0], readers[1], late}), ElementsAre("012345", "0123456789", "89"));
}

TEST_F(EventFanOutTest, ARowOfEventsArrivesBeforeAnEventOfAnotherType) {
  const auto readers = Readers<Tick>(20);
  auto done = events_.Subscribe<Seen>().value();
  absl::Notification checked;

  system_.Spawn<Reader>("publisher").value().Tell(Script{[&](Context&) {
    for (int i = 0; i < 10; ++i) events_.Publish(Tick{i});
    events_.Publish(Seen{});
    checked.WaitForNotification();
  }});
  EXPECT_TRUE(done.Next().ok());

  EXPECT_THAT(SeenBy(readers), Each("0123456789"));
  checked.Notify();
  system_.WaitUntilQuiet();
}

TEST_F(EventFanOutTest, ASubscriptionEndsIfItsActorStopsDuringARow) {
  const auto readers = Readers<Tick>(20);
  std::atomic<bool> stopped{false};
  const auto stops = events_.Subscribe<ActorStopped>([&](const ActorStopped&) { stopped = true; });

  InAHandler([&](Context&) {
    for (int i = 0; i < 10; ++i) {
      if (i == 6) readers[0].Stop();
      while (i == 6 && !stopped) std::this_thread::yield();
      events_.Publish(Tick{i});
    }
  });

  EXPECT_FALSE(subscriptions_[0].active());
  EXPECT_THAT(SeenBy({readers[1]}), ElementsAre("0123456789"));
}

// The tells to `gone` are held until it has stopped. Their dead letters cause tells that are held in turn.
TEST_F(EventFanOutTest, TheTellsOfADeadLetterCallbackDoNotAttractThoseOfTheHandler) {
  const auto gone = system_.Spawn<Reader>("gone").value();
  const auto auditor = system_.Spawn<Reader>("auditor").value();
  const auto next = system_.Spawn<Reader>("next").value();
  system_.WaitUntilQuiet();
  std::atomic<bool> stopped{false};
  const auto stops = events_.Subscribe<ActorStopped>([&](const ActorStopped&) { stopped = true; });
  const auto letters = events_.Subscribe<DeadLetter>([&](const DeadLetter&) {
    for (int i = 0; i < 6; ++i) auditor.Tell(Tick{0});
  });

  InAHandler([&](Context&) {
    for (int i = 0; i < 6; ++i) gone.Tell(Tick{0});
    gone.Stop();
    while (!stopped) std::this_thread::yield();
    for (int i = 0; i < 7; ++i) next.Tell(Tick{i});
  });

  EXPECT_THAT(SeenBy({next}), ElementsAre("0123456"));
}

TEST_F(EventFanOutTest, EventsCarryTheHeadersOfTheirPublisher) {
  const auto readers = Readers<Tick>(2);

  {
    const HeaderScope scope({{"tenant", "ann"}});
    events_.Publish(Tick{1});
    InAHandler([&](Context&) { events_.Publish(Tick{2}); });
  }

  EXPECT_THAT(SeenBy(readers), Each("1ann2ann"));
}

TEST_F(EventFanOutTest, ACallbackDoesNotHoldUpTheActorsBeforeIt) {
  const auto readers = Readers<Tick>(10);
  std::vector<std::string> seen;
  const auto callback = events_.Subscribe<Tick>([&](const Tick&) { seen = SeenBy(readers); });

  events_.Publish(Tick{1});

  EXPECT_EQ(seen, std::vector<std::string>(10, "1"));
}

TEST_F(EventFanOutTest, ManySubscriptionsBeginAndEndInAnyOrder) {
  constexpr int kCount = 100'000;
  std::vector<int> called;
  for (int i = 0; i < kCount; ++i) {
    subscriptions_.push_back(
        events_.Subscribe<Tick>([&called, i](const Tick&) { called.push_back(i); }).value());
  }

  for (int i = 0; i < kCount; ++i) {
    const int scattered = i * 7919 % kCount;
    if (scattered % 25'000 != 1) subscriptions_[scattered] = {};
  }
  events_.Publish(Tick{});
  subscriptions_.clear();

  EXPECT_THAT(called, ElementsAre(1, 25'001, 50'001, 75'001));
  EXPECT_FALSE(events_.Wanted<Tick>());
}

// The new subscriptions move the list, so the publisher reads an older copy.
TEST_F(EventFanOutTest, APublisherSkipsASubscriptionThatEndsAfterTheListHasGrown) {
  int calls = 0;
  std::optional<EventSubscription> last;
  const auto count = [&](const Tick&) { ++calls; };
  const auto first = events_.Subscribe<Tick>([&](const Tick&) {
    for (int i = 0; i < 100; ++i) subscriptions_.push_back(events_.Subscribe<Tick>(count).value());
    last.reset();
  });
  last = events_.Subscribe<Tick>(count).value();

  events_.Publish(Tick{});

  EXPECT_EQ(calls, 0);
}

TEST_F(EventFanOutTest, TheEndOfASubscriptionWaitsForItsCallback) {
  absl::Notification begun;
  absl::Notification may_return;
  bool returned = false;
  auto subscription = events_.Subscribe<Tick>([&](const Tick&) {
    begun.Notify();
    may_return.WaitForNotification();
    returned = true;
  });
  std::jthread publisher([&] { events_.Publish(Tick{}); });
  begun.WaitForNotification();
  std::jthread releaser([&] {
    while (events_.Wanted<Tick>()) std::this_thread::yield();
    may_return.Notify();
  });

  *subscription = {};

  EXPECT_TRUE(returned);
}

// The sanitizers report a filter or a callback that uses its state after the subscription has ended.
TEST_F(EventFanOutTest, NothingRunsOrArrivesAfterItsSubscriptionHasEnded) {
  constexpr int kRounds = 300;
  struct Counter : Actor<Protocol<void(Tick), int(Seen)>> {
    void On(const Tick&) { ++count; }
    int On(const Seen&) const { return count; }
    int count = 0;
  };
  const auto counter = system_.Spawn<Counter>("counter").value();
  std::atomic<int> late{0};
  const auto publish = [&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::yield()) events_.Publish(Tick{});
  };
  const std::array<std::jthread, 2> publishers = {std::jthread(publish), std::jthread(publish)};
  int count = 0;

  for (int round = 0; round < kRounds; ++round) {
    ASSERT_EQ(counter.Ask(Seen{}).value(), count);
    const auto ended = std::make_unique<bool>(false);
    std::atomic<bool> ran{false};
    const auto use = [&late, &ran, flag = ended.get()](const Tick&) {
      ran.store(true, std::memory_order_relaxed);
      if (*flag) ++late;
      return true;
    };
    {
      const auto told = events_.Subscribe<Tick>(counter).value();
      const auto pulled = events_.Subscribe<Tick>({.filter = use}).value();
      const auto called = events_.Subscribe<Tick>(use, {.filter = use}).value();
      for (int i = 0; i < 20'000 && !ran.load(std::memory_order_relaxed); ++i) {
      }
    }
    *ended = true;
    count = counter.Ask(Seen{}).value();
  }

  EXPECT_EQ(late, 0);
}

}  // namespace
}  // namespace quern::event_fan_out_test
