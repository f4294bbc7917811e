// Values that were accepted within one process reach a receiver, or their loss is logged.

#include <memory>
#include <stdexcept>
#include <string>
#include <variant>
#include <vector>

#include "../../../runtime/collecting_logger.h"
#include "local_kit.h"

namespace quern::testing {
struct Boxed {
  std::unique_ptr<int> number;
};
}  // namespace quern::testing

template <>
struct quern::Codec<quern::testing::Boxed> {
  static constexpr std::string_view kName = "test.Boxed";
  static void Encode(const testing::Boxed& boxed, std::string* out) {
    Codec<int>::Encode(*boxed.number, out);
  }
  static Status Decode(std::string_view bytes, testing::Boxed* boxed) {
    boxed->number = std::make_unique<int>();
    return Codec<int>::Decode(bytes, boxed->number.get());
  }
};

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr SendOptions kAtLeastOnce{.delivery = DeliveryMode::kAtLeastOnce};

struct Order {
  int number = 0;
};
struct Unlock {};
struct OrderApi : Protocol<void(Order), void(Unlock)> {};

// Order 2 fails `failures` times with `error`, or with an exception if that is OK.
struct Script {
  int failures = 0;
  Status error{};
  std::vector<int> handled{};
  int tries_max = kTriesAutomatic;
};

class Consumer : public Actor<OrderApi> {
 public:
  explicit Consumer(Script* script) : script_(script) {}

  void OnStart(Context& context) {
    const ReceiveOptions options{.tries_max = script_->tries_max};
    feed_ = context.system().Receive<Order>("orders", options)->ReceiveInto(Self()).value();
  }
  Status On(const Order& order) {
    if (order.number == 2 && script_->failures-- > 0) {
      if (script_->error.ok()) throw std::runtime_error("bad order");
      return script_->error;
    }
    script_->handled.push_back(order.number);
    return absl::OkStatus();
  }
  void On(const Unlock& /*unlock*/, Context& context) { context.Sleep(1h).IgnoreError(); }

 private:
  Script* script_;
  Feed feed_;
};

class Door : public Actor<OrderApi> {
 public:
  Status On(const Order& /*order*/, Context& context) {
    if (locked_) return context.Stash();
    return absl::OkStatus();
  }
  void On(const Unlock& /*unlock*/, Context& context) {
    locked_ = false;
    context.UnstashAll();
  }

 private:
  bool locked_ = true;
};

class AcceptedValuesTest : public ::testing::Test {
 protected:
  Receiver<int> Rx(const ReceiveOptions& options = {}) {
    return system_.Receive<int>("n", options).value();
  }
  Sender<int> Tx(const SendOptions& options = {}) {
    return system_.Send<int>("n", options).value();
  }
  ChannelStats Stats() { return system_.Service<SystemChannels>().Stats().channels.at(0); }

  // Opens a receiver, and fills it with 1, 2 and 3 from a sender that then ends.
  Receiver<int> Filled(const SendOptions& options = {}) {
    Receiver<int> receiver = Rx();
    const Sender<int> sender = Tx(options);
    for (int i = 1; i <= 3; ++i) EXPECT_TRUE(sender.Send(i).accepted());
    return receiver;
  }

  // Sends the orders 1 to 5 to a new Consumer, and returns those that it handles within a minute.
  std::vector<int> Consume(const SendOptions& options) {
    consumer_ = system_.Spawn<Consumer>("consumer", &script_).value();
    system_.RunUntilIdle();
    const Sender<Order> sender = system_.Send<Order>("orders", options).value();
    for (int i = 1; i <= 5; ++i) EXPECT_TRUE(sender.Send(Order{i}).accepted());
    system_.RunFor(1min);
    return script_.handled;
  }

  std::vector<std::string> Losses() const {
    std::vector<std::string> lines = log_.lines();
    std::erase_if(lines, [](const auto& line) { return !line.starts_with("a channel loses"); });
    return lines;
  }

  CollectingLogger log_;
  Script script_;
  StepSystem system_{{.system = {.logger = &log_}}};
  Ref<OrderApi> consumer_;
};

TEST_F(AcceptedValuesTest, UnreadValuesGoToTheNextReceiverAheadOfWaitingSends) {
  Filled();
  const Sender<int> sender = Tx({.buffer = 1});
  sender.Send(4);
  EXPECT_EQ(Stats().waiting_sends, 4);

  const Receiver<int> successor = Rx({.buffer = 2});

  const Received<int> first = successor.ReceiveWithOrigin(0s).value();
  EXPECT_EQ(first.value, 1);
  EXPECT_EQ(first.origin.sequence, 1);
  EXPECT_TRUE(first.origin.redelivered);
  EXPECT_THAT(Drain(successor), ElementsAre(2, 3, 4));
  EXPECT_EQ(Stats().accepted, 4);
  EXPECT_EQ(Stats().received, 4);
  EXPECT_THAT(log_.lines(), IsEmpty());
}

TEST_F(AcceptedValuesTest, UnreadValuesGoToAnotherReceiverBeforeItSeesTheClose) {
  Receiver<int> leaving = Filled();
  const Receiver<int> rendezvous = Rx({.buffer = 0});
  EXPECT_THAT(Tx().Close(), IsOk());

  leaving = {};

  std::vector<int> got;
  for (const int value : rendezvous) got.push_back(value);
  EXPECT_THAT(got, ElementsAre(1, 2, 3));
}

TEST_F(AcceptedValuesTest, AClosedReceiverKeepsItsValuesUntilItIsDestroyed) {
  Receiver<int> closed = Filled();
  closed.Close();
  const Receiver<int> successor = Rx();
  EXPECT_EQ(closed.TryReceive(), 1);

  closed = {};

  EXPECT_THAT(Drain(successor), ElementsAre(2, 3));
}

TEST_F(AcceptedValuesTest, TheValuesOfALongLivedSenderReturnAfterManyOthers) {
  const Sender<int> sender = Tx();
  for (size_t i = 0; i < 4 * kChannelEndsMax; ++i) Tx();
  Receiver<int> leaving = Rx();
  sender.Send(1);

  leaving = {};

  EXPECT_THAT(Drain(Rx()), ElementsAre(1));
}

TEST_F(AcceptedValuesTest, UnreadCopiesOfABroadcastAreLoggedOncePerSecond) {
  for (int i = 0; i < 3; ++i) Filled({.choice = ReceiverChoice::kBroadcast});
  EXPECT_THAT(Drain(Rx()), IsEmpty());

  system_.Stop();

  EXPECT_THAT(Losses(), ElementsAre(HasSubstr("channel=n values=3 total=3"),
                                    HasSubstr("channel=n values=6 total=9")));
  EXPECT_EQ(Stats().lost, 9);
}

TEST_F(AcceptedValuesTest, AStopLogsTheValuesThatNoReceiverHasTakenOver) {
  Filled();

  system_.Stop();

  EXPECT_THAT(log_.lines(), ElementsAre(HasSubstr("loses accepted values channel=n values=3")));
  EXPECT_EQ(Stats().rejected, 0);
}

TEST_F(AcceptedValuesTest, ANameThatIsReusedForAnotherTypeLogsItsValues) {
  Filled();

  EXPECT_THAT(system_.Send<Order>("n"), IsOk());

  EXPECT_THAT(Losses(), ElementsAre(HasSubstr("channel=n values=3")));
}

TEST_F(AcceptedValuesTest, AtLeastOnceANameKeepsItsUnreadValuesFromOtherTypesAndNames) {
  Filled(kAtLeastOnce);

  EXPECT_THAT(system_.Send<Order>("n"), StatusIs(absl::StatusCode::kInvalidArgument));
  for (size_t i = 0; i <= kChannelsMax; ++i)
    ASSERT_THAT(system_.Send<int>(std::to_string(i)), IsOk());

  EXPECT_THAT(Drain(Rx()), ElementsAre(1, 2, 3));
}

struct BoxApi : Protocol<void(Boxed), void(std::unique_ptr<Script>)> {};
struct Unboxer : Actor<BoxApi> {
  explicit Unboxer(Script* own) : script(own) {}
  Status On(Boxed boxed) {
    if (script->failures-- > 0) return script->error;
    script->handled.push_back(*boxed.number);
    return absl::OkStatus();
  }
  void On(std::unique_ptr<Script> /*value*/) { script->handled.push_back(0); }
  Script* script;
};

TEST_F(AcceptedValuesTest, AtLeastOnceAMoveOnlyValueIsRepeatedFromItsBytes) {
  script_ = {.failures = 2, .error = absl::UnavailableError("no database")};
  const auto actor = system_.Spawn<Unboxer>("unboxer", &script_).value();
  const Feed feed = system_.Receive<Boxed>("n")->ReceiveInto(actor).value();

  system_.Send<Boxed>("n", kAtLeastOnce)->Send(Boxed{std::make_unique<int>(7)});
  system_.RunFor(1min);

  EXPECT_THAT(script_.handled, ElementsAre(7));
}

TEST_F(AcceptedValuesTest, AtLeastOnceAFeedLeavesAValueThatItCouldNotRepeat) {
  using Pointer = std::unique_ptr<Script>;
  const auto actor = system_.Spawn<Unboxer>("unboxer", &script_).value();
  const Feed feed = system_.Receive<Pointer>("n")->ReceiveInto(actor).value();

  system_.Send<Pointer>("n", kAtLeastOnce)->Send(std::make_unique<Script>());
  system_.RunFor(1min);

  EXPECT_THAT(script_.handled, IsEmpty());
  EXPECT_THAT(log_.lines(), ElementsAre(HasSubstr("std::shared_ptr")));
  EXPECT_EQ(system_.Receive<Pointer>("n")->size(), 1);
}

TEST_F(AcceptedValuesTest, ARestartLosesOnlyTheValueThatCausedIt) {
  script_ = {.failures = 1};

  EXPECT_THAT(Consume({}), ElementsAre(1, 3, 4, 5));
  EXPECT_THAT(Losses(), ElementsAre(AllOf(HasSubstr("values=1"), HasSubstr("bad order"))));
}

TEST_F(AcceptedValuesTest, AtLeastOnceARestartLosesNoValue) {
  script_ = {.failures = 1};

  EXPECT_THAT(Consume(kAtLeastOnce), ElementsAre(1, 2, 3, 4, 5));
  EXPECT_THAT(Losses(), IsEmpty());
}

TEST_F(AcceptedValuesTest, AtLeastOnceAValueIsRepeatedUntilItsErrorPasses) {
  script_ = {.failures = 20, .error = absl::UnavailableError("no database")};

  EXPECT_THAT(Consume(kAtLeastOnce), ElementsAre(1, 2, 3, 4, 5));
  EXPECT_THAT(log_.lines(),
              ElementsAre(AllOf(HasSubstr("keeps failing"), HasSubstr("no database"))));
}

TEST_F(AcceptedValuesTest, AtLeastOnceARefusedValueIsLoggedAfterItsTries) {
  script_ = {.failures = 9, .error = absl::InvalidArgumentError("no such item"), .tries_max = 3};

  EXPECT_THAT(Consume(kAtLeastOnce), ElementsAre(1, 3, 4, 5));
  EXPECT_EQ(9 - script_.failures, 3);
  EXPECT_THAT(Losses(), ElementsAre(HasSubstr("no such item")));
}

TEST_F(AcceptedValuesTest, AtMostOnceAFailedValueIsLoggedAndNotRepeated) {
  script_ = {.failures = 1, .error = absl::UnavailableError("no database")};

  EXPECT_THAT(Consume({}), ElementsAre(1, 3, 4, 5));
  EXPECT_THAT(Losses(), ElementsAre(AllOf(HasSubstr("/consumer"), HasSubstr("no database"))));
}

TEST_F(AcceptedValuesTest, AConsumerThatStopsDuringTheRepeatsLeavesThatValueToo) {
  script_ = {.failures = 1000, .error = absl::UnavailableError("no database")};
  EXPECT_THAT(Consume(kAtLeastOnce), ElementsAre(1));

  consumer_.Stop();
  system_.RunFor(1s);

  EXPECT_EQ(system_.Receive<Order>("orders")->size(), 4);
  EXPECT_THAT(Losses(), IsEmpty());
}

TEST_F(AcceptedValuesTest, AValueInTheMailboxOfAConsumerThatStopsGoesToItsSuccessor) {
  for (const SendOptions& options : {SendOptions{}, kAtLeastOnce}) {
    script_ = {};
    consumer_ = system_.SpawnUnnamed<Consumer>(&script_).value();
    consumer_.Tell(Unlock{});
    system_.RunFor(1s);
    const Sender<Order> sender = system_.Send<Order>("orders", options).value();
    for (int i = 1; i <= 3; ++i) EXPECT_TRUE(sender.Send(Order{i}).accepted());
    system_.RunFor(1s);

    consumer_.Stop();
    system_.RunFor(1min);
    consumer_ = system_.SpawnUnnamed<Consumer>(&script_).value();
    system_.RunFor(1min);

    EXPECT_THAT(script_.handled, ElementsAre(1, 2, 3));
    EXPECT_THAT(Losses(), IsEmpty());
    consumer_.Stop();
    system_.RunFor(1s);
  }
}

TEST_F(AcceptedValuesTest, AValueThatStopsItsConsumersHasAllItsTriesAndNoMore) {
  const Sender<Order> sender =
      system_.Send<Order>("orders", {.buffer = 9, .delivery = DeliveryMode::kAtLeastOnce}).value();
  for (int i = 1; i <= 3; ++i) sender.Send(Order{i});
  script_ = {.failures = 9, .tries_max = 3};

  for (int i = 0; i < 5; ++i) {
    consumer_ = system_.SpawnUnnamed<Consumer>({.supervisor = Directive::kStop}, &script_).value();
    system_.RunFor(1s);
  }

  EXPECT_THAT(script_.handled, ElementsAre(1, 3));
  EXPECT_EQ(9 - script_.failures, 3);
  EXPECT_THAT(Losses(), ElementsAre(HasSubstr("bad order")));
}

TEST_F(AcceptedValuesTest, AValueReturnsToAFullBufferAndToARendezvous) {
  for (const size_t capacity : {0, 1}) {
    const Channel<Order> channel(capacity);
    consumer_ = system_.SpawnUnnamed<Consumer>(&script_).value();
    consumer_.Tell(Unlock{});
    const Feed feed = channel.ReceiveInto(consumer_).value();
    system_.RunFor(1s);
    for (size_t i = 0; i <= capacity; ++i) channel.Send(Order{static_cast<int>(i)});

    consumer_.Stop();
    system_.RunFor(1s);

    EXPECT_FALSE(channel.TrySend(Order{9}).accepted());
    for (size_t i = 0; i <= capacity; ++i) EXPECT_EQ(channel.TryReceive().value().number, i);
    EXPECT_FALSE(channel.TryReceive().has_value());
  }
}

TEST_F(AcceptedValuesTest, AFeedNamesTheErrorOfAnActorThatStaysFull) {
  script_ = {.failures = 600, .error = absl::ResourceExhaustedError("no quota")};

  EXPECT_THAT(Consume({}), ElementsAre(1, 2, 3, 4, 5));
  EXPECT_THAT(log_.lines(),
              ::testing::Contains(AllOf(HasSubstr("repeats"), HasSubstr("no quota"))));
}

TEST(FeedEvictionTest, TheActorsOfAFeedDoNotCountTowardsTheLimit) {
  Script script;
  StepSystem system({.system = {.eviction = {.limit = 1}}});
  const auto consumer = system.Spawn<Consumer>("consumer", &script).value();
  system.RunFor(1min);

  EXPECT_TRUE(system.Send<Order>("orders")->Send(Order{1}).accepted());
  system.RunFor(1s);

  EXPECT_THAT(script.handled, ElementsAre(1));
}

TEST_F(AcceptedValuesTest, AFeedWarnsWhileAStashedValueHoldsItBack) {
  const auto door = system_.Spawn<Door>({.stash_capacity = 9}, "door").value();
  const Channel<Order> channel(9);
  const Feed feed = channel.ReceiveInto(door).value();
  channel.Send(Order{1});

  EXPECT_THAT(feed.Wait(12s), StatusIs(absl::StatusCode::kDeadlineExceeded, HasSubstr("/door")));
  door.Tell(Unlock{});
  system_.RunFor(1h);
  channel.Send(Order{2});
  channel.Close();

  EXPECT_THAT(feed.Wait(1s), IsOk());
  EXPECT_THAT(log_.lines(), ElementsAre(AllOf(HasSubstr("stands still"), HasSubstr("stashed"))));
}

}  // namespace
}  // namespace quern::testing
