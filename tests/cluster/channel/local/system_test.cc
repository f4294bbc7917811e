#include <memory>
#include <string>
#include <variant>

#include "../../../runtime/collecting_logger.h"
#include "local_kit.h"
#include "quern/runtime/dump.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/metrics.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Code = absl::StatusCode;
using Log = std::vector<std::string>;

struct Item {
  int number = 0;
};
struct Owned {
  std::unique_ptr<int> number;
};
struct SinkApi : Protocol<void(Item), void(Owned), void(ChannelClosed)> {};

// Takes a second for each item.
class Sink : public Actor<SinkApi> {
 public:
  explicit Sink(Log* log) : log_(log) {}

  Status On(const Item& item) {
    log_->push_back(std::to_string(item.number));
    return SleepFor(1s);
  }
  void On(const Owned& owned) { log_->push_back("owned " + std::to_string(*owned.number)); }
  void On(const ChannelClosed& closed) { log_->push_back(closed.reason); }

 private:
  Log* log_;
};

class FeedTest : public ::testing::Test {
 protected:
  Log log_;
  StepSystem system_;
  const Ref<SinkApi> sink_ = system_.Spawn<Sink>("sink", &log_).value();
};

TEST_F(FeedTest, ASlowActorSlowsTheSenderDown) {
  const Channel<Item> channel(2);
  const Feed feed = channel.ReceiveInto(sink_).value();
  const Time began = system_.clock().Now();

  for (int i = 1; i <= 6; ++i) channel.Send(Item{i});
  EXPECT_EQ(system_.clock().Now() - began, 3s);
  channel.Close();

  EXPECT_THAT(feed.Wait(), IsOk());
  system_.RunUntilIdle();
  EXPECT_THAT(log_, ElementsAre("1", "2", "3", "4", "5", "6", "its last sender has closed it"));
}

TEST_F(FeedTest, TheAlternativesOfAVariantGoToTheirHandlers) {
  const Channel<std::variant<Item, Owned>> channel;
  const Feed feed = channel.ReceiveInto(sink_).value();

  channel.Send(Owned{std::make_unique<int>(1)});
  channel.Send(Item{2});
  system_.RunFor(2s);

  EXPECT_THAT(log_, ElementsAre("owned 1", "2"));
}

TEST_F(FeedTest, ValuesThatItHasNotTakenStayInTheBuffer) {
  const Channel<Item> channel(9);
  for (int i = 1; i <= 5; ++i) channel.Send(Item{i});
  Feed feed = channel.ReceiveInto(sink_).value();
  system_.RunFor(1500ms);

  EXPECT_THAT(feed.Wait(1ms), StatusIs(Code::kDeadlineExceeded));
  feed = {};
  system_.RunFor(10s);

  EXPECT_THAT(log_, ElementsAre("1", "2"));
  EXPECT_EQ(channel.size(), 3);
}

TEST_F(FeedTest, ItGivesUpItsReceiverWhenTheActorStops) {
  const Feed feed = system_.Receive<Item>("items")->ReceiveInto(sink_).value();
  const Sender<Item> sender = system_.Send<Item>("items").value();
  system_.RunUntilIdle();

  sink_.Stop();

  EXPECT_THAT(feed.Wait(1s), StatusIs(Code::kAborted));
  EXPECT_FALSE(sender.TrySend(Item{1}).ok());
  EXPECT_FALSE(sender.closed());
  EXPECT_EQ(system_.dead_letters(), 0);
  EXPECT_THAT(Channel<Item>().ReceiveInto(Ref<SinkApi>()).status(), StatusIs(Code::kNotFound));
}

TEST_F(FeedTest, AFullMailboxLosesNoValue) {
  const auto bounded =
      system_.Spawn<Sink>({.mailbox = BoundedMailbox(1)}, "bounded", &log_).value();
  for (int i = 1; i <= 2; ++i) {
    bounded.Tell(Item{i});
    system_.RunUntilIdle();
  }
  const Channel<Item> channel;
  const Feed feed = channel.ReceiveInto(bounded).value();

  channel.Send(Item{3});
  system_.RunFor(5s);

  EXPECT_THAT(log_, ElementsAre("1", "2", "3"));
}

TEST(FeedScheduleTest, ItEndsWheneverItOrItsSystemIsStopped) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Log log;
    StepSystem system({.seed = seed, .system = {.logger = &NullLogger()}});
    auto [sender, receiver] = MakeChannel<Item>(2);
    sender.Send(Item{1});
    const Feed feed = receiver.ReceiveInto(system.Spawn<Sink>("sink", &log).value()).value();
    receiver = {};
    for (uint64_t steps = seed / 3; steps > 0; --steps) system.Step();

    seed % 2 == 0 ? feed.Stop() : system.Stop();
    if (seed % 2 == 0) system.RunFor(2s);

    ASSERT_THAT(feed.Wait(0s), StatusIs(Code::kAborted));
    ASSERT_TRUE(sender.closed());
    ASSERT_TRUE(seed % 2 != 0 || system.dead_letters() == 0);
  }
}

TEST(SystemChannelsTest, MetricsAndDumpsShowListenersDepthAndReceipts) {
  StepSystem system;
  const std::string name = "new \"orders\"\n";
  const auto receiver = system.Receive<int>(name, {.buffer = 2}).value();
  const auto sender = system.Send<int>(name).value();
  for (int i = 0; i < 3; ++i) sender.TrySend(i);
  receiver.TryReceive();
  for (int i = 0; i < 2; ++i) sender.Send(i, 1s);
  Go(system, [sender] { sender.Send(9); });

  const MetricsSnapshot metrics = system.Metrics();

  EXPECT_EQ(metrics.Value(metric_names::kChannelDepth, name), 2);
  EXPECT_EQ(metrics.Value(metric_names::kChannelReceivers, name), 1);
  EXPECT_THAT(metrics.ToPrometheus(),
              HasSubstr("quern_channel_accepted_total{channel=\"new \\\"orders\\\"\\n\"} 3\n"));
  EXPECT_THAT(DumpActors(system),
              HasSubstr("channel \"new \\\"orders\\\"\\n\" of int64: 2 senders, 1 sends wait; "
                        "3 accepted, 1 rejected, 1 expired, 0 unknown; 1 received\n"
                        "  receiver here: 2 of 2 buffered, 0 receives wait\n"));
}

TEST(SystemChannelsTest, HandlesOutliveTheSystemAndSayThatItHasStopped) {
  auto system = std::make_unique<System>("channels");
  const auto receiver = system->Receive<int>("n", {.buffer = 1}).value();
  const auto sender = system->Send<int>("n", {.buffer = 1}).value();
  sender.Send(1);
  const Receipt pending = sender.Send(2);

  system->Stop();
  EXPECT_THAT(system->Send<int>("n"), StatusIs(Code::kUnavailable));
  system.reset();

  EXPECT_THAT(pending, EndedAs(SendOutcome::kRejected, Code::kFailedPrecondition));
  EXPECT_THAT(receiver.Receive(), IsOkAndHolds(1));
  EXPECT_EQ(receiver.close_reason(), CloseReason{CloseCause::kStopped});
  EXPECT_EQ(sender.close_reason(), CloseReason{CloseCause::kStopped});
}

TEST(SystemChannelsTest, AStopWarnsOfTheValuesThatItDrops) {
  CollectingLogger log;
  StepSystem system({.system = {.logger = &log}});
  const auto sender = system.Send<int>("orders", {.buffer = 5}).value();
  const auto unused = system.Send<int>("bills").value();
  for (int i = 0; i < 3; ++i) sender.Send(i);

  system.Stop();

  EXPECT_THAT(log.lines(), ElementsAre(HasSubstr("were accepted channel=orders values=3")));
}

// Service number n uses number n - 1.
template <int n>
class Layer : public SystemService {
 public:
  explicit Layer(System& system) {
    if constexpr (n == 2) log = system.Service<Layer<1>>().log;
  }
  ~Layer() override { log->push_back("destroy " + std::to_string(n)); }
  void Stop() override { log->push_back("stop " + std::to_string(n)); }

  std::shared_ptr<Log> log = std::make_shared<Log>();
};

TEST(SystemServiceTest, ServicesAreMadeOnceAndEndFromTheLatestToTheFirst) {
  std::shared_ptr<Log> log;
  {
    StepSystem system;
    log = system.Service<Layer<2>>().log;
    EXPECT_EQ(system.Service<Layer<1>>().log, log);

    system.Stop();
    system.Stop();

    EXPECT_THAT(*system.Service<Layer<3>>().log, ElementsAre("stop 3"));
  }
  EXPECT_THAT(*log, ElementsAre("stop 2", "stop 1", "destroy 2", "destroy 1"));
}

TEST(SystemChannelsTest, ActorsAndPlainThreadsShareAChannel) {
  System system({.name = "channels", .workers = 2});
  const Channel<int> requests;
  const Channel<int> replies(4);
  for (int i = 0; i < 3; ++i) {
    StartWithContext(system, [=](Context&) {
      for (const int value : requests) replies.Send(2 * value);
    });
  }

  for (int i = 0; i < 2000; ++i) {
    ASSERT_TRUE(requests.Send(i).accepted());
    ASSERT_THAT(replies.Receive(), IsOkAndHolds(2 * i));
  }
}

}  // namespace
}  // namespace quern::testing
