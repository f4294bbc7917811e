// A bare integer keeps its meaning, or is refused, wherever it travels or waits while its type changes its sign.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/durable_queue.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/channel/system_topics.h"
#include "quern/channels.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/delivery.h"
#include "quern/outbox.h"
#include "quern/runtime/history.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/workflow.h"

namespace quern::signs_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty, ::testing::SizeIs;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

// Each has the same bytes as the other, and fits only its own type.
template <typename T>
constexpr T kOdd = static_cast<T>(-5);
template <typename T>
const std::string kOddText = std::to_string(kOdd<T>);

constexpr char kMisfit[] = "does not fit the type of the program that reads it";

struct Seen {
  Status Add(auto number) {
    if (!is_open) return absl::InvalidArgumentError("closed");
    numbers.push_back(std::to_string(number));
    return absl::OkStatus();
  }

  bool is_open = false;
  std::vector<std::string> numbers;
};

struct Put {
  std::vector<int64_t> bits = {};
};
struct Show {};
struct Go {};

template <typename T>
struct SinkApi : Protocol<Confirmation(Batch<T>), void(T)> {
  static constexpr std::string_view kKind = "sink";
};
template <typename T>
struct Sink : Grain<SinkApi<T>> {
  explicit Sink(Seen* into) : seen(into) {}
  StatusOr<Confirmation> On(const Batch<T>& batch) {
    return marks.SaveThen(marks->Apply(batch, [this](T number) { return seen->Add(number); }));
  }
  Status On(const T& number) const { return seen->Add(number); }

  Seen* seen;
  State<Marks> marks{this};
};

template <typename T>
struct ListenerApi : Protocol<void(TopicMessage<T>)> {
  static constexpr std::string_view kKind = "listener";
};
template <typename T>
struct Listener : Grain<ListenerApi<T>> {
  explicit Listener(Seen* into) : seen(into) {}
  Status On(const TopicMessage<T>& message) const { return seen->Add(message.value); }

  Seen* seen;
};

struct SourceApi : Protocol<void(Put), std::string(Show)> {
  static constexpr std::string_view kKind = "source";
};
// The grain "outbox" sends its numbers, and all others record them.
template <typename T>
struct Source : Grain<SourceApi> {
  Status On(const Put& put, Context& context) {
    for (const int64_t bits : put.bits) {
      if (key() == "outbox") {
        state.Send(context.Grain<SinkApi<T>>("a"), static_cast<T>(bits));
      } else {
        history.Record(static_cast<T>(bits));
      }
    }
    return state.Save();
  }
  StatusOr<std::string> On(const Show&) {
    const auto events = history.Read();
    if (!events.ok()) return events.status();
    return std::to_string(events->back().event);
  }

  StateWithOutbox<Put, T> state{this};
  History<T> history{this};
};

template <typename T>
struct EchoApi : WorkflowApi<T(T), Go> {
  static constexpr std::string_view kKind = "echo";
};
template <typename T>
struct Echo : Workflow<EchoApi<T>> {
  StatusOr<T> Run(const T& input, Flow& flow) {
    const auto pick = [&](const Attempt&) { return flow.key() == "step" ? kOdd<T> : T{1}; };
    const StatusOr<T> picked = flow.Step("pick", pick);
    if (const StatusOr<Go> go = flow.Await<Go>("go"); !go.ok()) return go.status();
    return flow.key() == "step" ? picked : StatusOr<T>(input);
  }
};

template <typename T>
struct WaiterApi : WorkflowApi<T(Go), T> {
  static constexpr std::string_view kKind = "waiter";
};
template <typename T>
struct Waiter : Workflow<WaiterApi<T>> {
  StatusOr<T> Run(const Go&, Flow& flow) { return flow.Await<T>("number"); }
};

// `Types` is a pair of the writer's type and the reader's.
template <typename Types>
using Writer = typename Types::first_type;
template <typename Types>
using Reader = typename Types::second_type;

template <typename Types>
class SignsTest : public ::testing::Test {
 protected:
  using Old = Writer<Types>;
  using New = Reader<Types>;

  // Crashes node 0, and starts it with the program for T.
  template <typename T>
  void Deploy() {
    kinds_ = {KindOf<Sink<T>>({}, &seen_),
              KindOf<Listener<T>>({}, &seen_),
              KindOf<Source<T>>({.keep_events = true}),
              WorkflowKind<Echo<T>>(),
              WorkflowKind<Waiter<T>>(),
              SchedulesKind()};
    cluster_.Restart(0);
    cluster_.RunFor(1min);
  }
  System& system() { return cluster_.system(0); }
  System& AddNode() {
    kinds_.clear();
    const int node = cluster_.Add();
    EXPECT_THAT(cluster_.Settle(), IsOk());
    return cluster_.system(node);
  }
  template <typename Api>
  Ref<Api> Find(std::string_view key = "a") {
    return cluster_.system(0).template Grain<Api>(key);
  }

  // Expects that the odd number of each program waits for that program. `send` takes the type and the numbers.
  void ExpectEachNumberWaitsForItsType(const auto& send) {
    Deploy<Old>();
    send(Old(), std::vector<int64_t>(300, 1));
    send(Old(), {-5, 2});
    Deploy<New>();
    seen_.is_open = true;
    send(New(), {-5});
    ASSERT_EQ(seen_.numbers, std::vector<std::string>(300, "1"));
    seen_.numbers.clear();

    Deploy<Old>();
    send(Old(), {});
    EXPECT_THAT(seen_.numbers, ElementsAre(kOddText<Old>, "2"));
    Deploy<New>();
    send(New(), {});
    EXPECT_THAT(seen_.numbers, ElementsAre(kOddText<Old>, "2", kOddText<New>));
  }

  // Expects that only the writer replays the odd number. `open` takes the type, and whether to send that number.
  void ExpectOnlyTheWriterReplays(const auto& open) {
    const auto replay = [&]<typename T>(T type) {
      Deploy<T>();
      [[maybe_unused]] const auto source = open(type, false);
      cluster_.RunFor(1s);
      seen_.is_open = true;
      auto& parking = cluster_.system(0).template Service<durable::Parking>();
      return parking.Replay(std::string(durable::kParkedQueue), 1, 5s);
    };
    Deploy<Old>();
    [[maybe_unused]] const auto first = open(Old(), true);
    cluster_.RunFor(1min);

    EXPECT_THAT(replay(New()).ToString(), HasSubstr(kMisfit));
    EXPECT_THAT(replay(Old()), IsOk());
    EXPECT_THAT(seen_.numbers, ElementsAre(kOddText<Old>));
  }

  struct SharedStore : MemoryStateStore {
    bool seen_by_other_processes() const override { return true; }
    StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "memory"; }
  };

  Seen seen_;
  SharedStore store_;
  std::vector<HostedKind> kinds_;
  testing::TestCluster cluster_{{.nodes = 1, .configure = [this](int, ClusterNodeOptions& options) {
                                   options.kinds = kinds_;
                                   options.system.state_store = &store_;
                                   options.system.logger = &NullLogger();
                                 }}};
};

using Changes = ::testing::Types<std::pair<int64_t, uint64_t>, std::pair<uint64_t, int64_t>>;
TYPED_TEST_SUITE(SignsTest, Changes);

TYPED_TEST(SignsTest, AChannelRejectsANumberThatDoesNotFit) {
  using W = Writer<TypeParam>;
  System& here = this->system();
  System& there = this->AddNode();
  const auto other = there.Receive<Reader<TypeParam>>("other").value();
  const auto same = there.Receive<W>("same").value();
  const auto to_other = here.Send<W>("other").value();

  EXPECT_THAT(to_other.Send(kOdd<W>).Wait().status().ToString(), HasSubstr(kMisfit));
  EXPECT_TRUE(to_other.Send(7).Wait().accepted());
  EXPECT_TRUE(here.Send<W>("same")->Send(kOdd<W>).Wait().accepted());

  EXPECT_THAT(other.Receive(5s), IsOkAndHolds(Reader<TypeParam>{7}));
  EXPECT_THAT(same.Receive(5s), IsOkAndHolds(kOdd<W>));
}

TYPED_TEST(SignsTest, AJobWaitsForAWorkerWhoseTypeHoldsIt) {
  using W = Writer<TypeParam>;
  constexpr DeliveryMode kDurable = DeliveryMode::kDurable;
  System& here = this->system();
  const auto jobs = here.Send<W>("jobs", {.delivery = kDurable}).value();
  ASSERT_TRUE(jobs.Send(kOdd<W>).Wait().accepted());
  ASSERT_TRUE(jobs.Send(7).Wait().accepted());
  System& there = this->AddNode();

  const auto other = there.Receive<Reader<TypeParam>>("jobs", {.delivery = kDurable}).value();
  EXPECT_THAT(other.Receive(1min), IsOkAndHolds(Reader<TypeParam>{7}));
  EXPECT_THAT(other.Receive(5min), StatusIs(Code::kDeadlineExceeded));
  other.Close();

  EXPECT_THAT(here.Receive<W>("jobs", {.delivery = kDurable})->Receive(5min),
              IsOkAndHolds(kOdd<W>));
}

template <typename Types>
void ExpectALiveTopicReportsTheLoss(testing::TestCluster& cluster, System& here, System& there) {
  using W = Writer<Types>;
  const auto other = there.topics().Subscribe<Reader<Types>>("numbers").value();
  const auto same = there.topics().Subscribe<W>("numbers").value();
  cluster.RunFor(10s);

  ASSERT_THAT(here.topics().Publish("numbers", kOdd<W>), IsOk());
  ASSERT_THAT(here.topics().Publish("numbers", W{7}), IsOk());

  const auto message = other.Receive(5s).value();
  EXPECT_EQ(std::to_string(message.value), "7");
  EXPECT_EQ(message.lost, 1U);
  EXPECT_EQ(same.Receive(5s).value().value, kOdd<W>);
}

TYPED_TEST(SignsTest, ALiveTopicReportsTheLossInOneProcess) {
  ExpectALiveTopicReportsTheLoss<TypeParam>(this->cluster_, this->system(), this->system());
}

TYPED_TEST(SignsTest, ALiveTopicReportsTheLossOnAnotherNode) {
  ExpectALiveTopicReportsTheLoss<TypeParam>(this->cluster_, this->system(), this->AddNode());
}

TYPED_TEST(SignsTest, ANamedSubscriptionWaitsForAProgramWhoseTypeHoldsTheNumber) {
  using W = Writer<TypeParam>;
  const SubscriptionOptions options{.replay = Replay::FromStart(), .name = "audit"};
  Topics& first = this->system().topics();
  ASSERT_THAT(first.Publish("numbers", kOdd<W>, {.durable = true}), IsOk());

  const auto other = first.Subscribe<Reader<TypeParam>>("numbers", options).value();
  EXPECT_THAT(other.Receive(1min).status(), StatusIs(Code::kDeadlineExceeded));
  this->template Deploy<W>();

  Topics& second = this->system().topics();
  EXPECT_EQ(second.Subscribe<W>("numbers", options)->Receive(1min).value().value, kOdd<W>);
}

TYPED_TEST(SignsTest, AGrainOnAnotherNodeRefusesTheMessageOfATopic) {
  using W = Writer<TypeParam>;
  this->template Deploy<Reader<TypeParam>>();
  this->seen_.is_open = true;
  System& there = this->AddNode();
  const auto listener = there.Grain<ListenerApi<W>>("a");

  EXPECT_THAT(listener.Ask(TopicMessage<W>{{}, kOdd<W>}).ToString(), HasSubstr(kMisfit));
  EXPECT_THAT(listener.Ask(TopicMessage<W>{{}, 7}), IsOk());
  EXPECT_THAT(this->seen_.numbers, ElementsAre("7"));
}

TYPED_TEST(SignsTest, EachNumberOfAnOutboxWaitsForItsType) {
  this->ExpectEachNumberWaitsForItsType([this](auto, const std::vector<int64_t>& bits) {
    EXPECT_THAT(this->template Find<SourceApi>("outbox").Ask(Put{bits}), IsOk());
    this->cluster_.RunFor(1min);
  });
}

TYPED_TEST(SignsTest, EachNumberOfADurableProducerWaitsForItsType) {
  this->ExpectEachNumberWaitsForItsType([this]<typename T>(T, const std::vector<int64_t>& bits) {
    const auto producer =
        ReliableProducer<T>::Open(this->system(), this->template Find<SinkApi<T>>(),
                                  {.name = "p", .durable = true, .linger = 0s})
            .value();
    for (const int64_t one : bits) EXPECT_THAT(producer.Send(static_cast<T>(one)), IsOk());
    this->cluster_.RunFor(1min);
  });
}

TYPED_TEST(SignsTest, OnlyTheWriterReplaysTheNumberThatAProducerHasParked) {
  this->ExpectOnlyTheWriterReplays([this]<typename T>(T, bool sends) {
    auto producer = ReliableProducer<T>::Open(this->system(), this->template Find<SinkApi<T>>(),
                                              {.name = "p", .park_after = 1s})
                        .value();
    EXPECT_TRUE(!sends || producer.Send(kOdd<T>).ok());
    return producer;
  });
}

TYPED_TEST(SignsTest, OnlyTheWriterReplaysTheNumberThatAPoolHasParked) {
  this->ExpectOnlyTheWriterReplays([this]<typename T>(T, bool sends) {
    auto pool = WorkPool<T>::Open(this->system(), {.name = "p", .park_after = 1s}).value();
    EXPECT_THAT(pool.AddWorker(this->template Find<SinkApi<T>>()), IsOk());
    EXPECT_TRUE(!sends || pool.Submit(kOdd<T>).ok());
    return pool;
  });
}

template <typename T, typename Api>
bool SubscribeAndPublish(System& system, bool sends) {
  EXPECT_THAT(system.topics().Subscribe<T>("numbers", system.Grain<Api>("a"),
                                           {.name = "s", .park_after = 1s}),
              IsOk());
  EXPECT_TRUE(!sends || system.topics().Publish("numbers", kOdd<T>, {.durable = true}).ok());
  return sends;
}

TYPED_TEST(SignsTest, OnlyTheWriterReplaysTheNumberThatASubscriptionHasParked) {
  this->ExpectOnlyTheWriterReplays([this]<typename T>(T, bool sends) {
    return SubscribeAndPublish<T, SinkApi<T>>(this->system(), sends);
  });
}

TYPED_TEST(SignsTest, OnlyTheWriterReplaysAParkedNumberWithItsHeader) {
  this->ExpectOnlyTheWriterReplays([this]<typename T>(T, bool sends) {
    return SubscribeAndPublish<T, ListenerApi<T>>(this->system(), sends);
  });
}

TYPED_TEST(SignsTest, EventsKeepTheSignOfTheFirstRelease) {
  using W = Writer<TypeParam>;
  const auto source = [this](const char* key) { return this->template Find<SourceApi>(key); };
  this->template Deploy<W>();
  ASSERT_THAT(source("odd").Ask(Put{{-5}}), IsOk());
  ASSERT_THAT(source("plain").Ask(Put{{7}}), IsOk());

  this->template Deploy<Reader<TypeParam>>();
  EXPECT_THAT(source("odd").Ask(Show{}), StatusIs(Code::kDataLoss, HasSubstr("Keep that sign")));
  EXPECT_THAT(source("plain").Ask(Show{}), IsOkAndHolds("7"));
  EXPECT_THAT(source("plain").Ask(Put{{-5}}).ToString(), HasSubstr("Keep that sign"));

  this->template Deploy<W>();
  EXPECT_THAT(source("odd").Ask(Show{}), IsOkAndHolds(kOddText<W>));
}

TYPED_TEST(SignsTest, AWorkflowStallsOnAnInputAStepOrASignalThatDoesNotFit) {
  using W = Writer<TypeParam>;
  using R = Reader<TypeParam>;
  this->template Deploy<W>();
  ASSERT_THAT(this->template Find<EchoApi<W>>("input").Ask(kOdd<W>), IsOk());
  ASSERT_THAT(this->template Find<EchoApi<W>>("step").Ask(W{7}), IsOk());
  ASSERT_THAT(this->template Find<EchoApi<W>>("plain").Ask(W{7}), IsOk());
  ASSERT_THAT(this->template Find<WaiterApi<W>>().Ask(kOdd<W>), IsOk());
  this->cluster_.RunFor(10s);
  const auto why_stalled = [this](const auto& flow) {
    EXPECT_THAT(flow.Ask(Go{}), IsOk());
    this->cluster_.RunFor(10s);
    const WorkflowInfo info = flow.Ask(DescribeWorkflow{}).value();
    return info.phase == WorkflowPhase::kStalled ? info.error : "";
  };
  const auto result_of = [](const auto& flow) { return flow.Ask(AwaitResult{}); };

  this->template Deploy<R>();
  EXPECT_THAT(why_stalled(this->template Find<EchoApi<R>>("input")), HasSubstr(kMisfit));
  EXPECT_THAT(why_stalled(this->template Find<EchoApi<R>>("step")), HasSubstr(kMisfit));
  EXPECT_THAT(why_stalled(this->template Find<WaiterApi<R>>()), HasSubstr(kMisfit));
  EXPECT_THAT(why_stalled(this->template Find<EchoApi<R>>("plain")), IsEmpty());

  this->template Deploy<W>();
  EXPECT_THAT(result_of(this->template Find<EchoApi<W>>("input")), IsOkAndHolds(kOdd<W>));
  EXPECT_THAT(result_of(this->template Find<EchoApi<W>>("step")), IsOkAndHolds(kOdd<W>));
  EXPECT_THAT(result_of(this->template Find<WaiterApi<W>>()), IsOkAndHolds(kOdd<W>));
}

TYPED_TEST(SignsTest, TheResultOfAWorkflowIsRefusedIfItDoesNotFit) {
  using W = Writer<TypeParam>;
  this->template Deploy<W>();
  ASSERT_THAT(this->template Find<WaiterApi<W>>().Ask(kOdd<W>), IsOk());
  ASSERT_THAT(this->template Find<WaiterApi<W>>().Ask(Go{}), IsOk());
  ASSERT_THAT(this->template Find<WaiterApi<W>>().Ask(AwaitResult{}), IsOkAndHolds(kOdd<W>));

  this->template Deploy<Reader<TypeParam>>();

  const auto result = this->template Find<WaiterApi<Reader<TypeParam>>>().Ask(AwaitResult{});
  EXPECT_THAT(result.status().ToString(), HasSubstr(kMisfit));
}

template <typename Types>
class SignsElsewhereTest : public ::testing::Test {};
TYPED_TEST_SUITE(SignsElsewhereTest, Changes);

TYPED_TEST(SignsElsewhereTest, ALiveTopicReportsTheLossInAnotherDatacenter) {
  testing::TestCluster cluster({.nodes = 2, .datacenters = {"east", "west"}});

  ExpectALiveTopicReportsTheLoss<TypeParam>(cluster, cluster.system(1), cluster.system(3));
}

// Earlier versions have written no sign, and read nothing but the eight bytes.
TYPED_TEST(SignsElsewhereTest, ADeadLetterIsRefusedOnlyIfItsSignIsKnown) {
  using W = Writer<TypeParam>;
  using R = Reader<TypeParam>;
  const std::shared_ptr<DurableStore> store = MemoryDurableStore();
  const QueueSpec spec{.name = "jobs", .type = "int64"};
  ASSERT_THAT(DurableQueue<W>(store, spec.name).Add(kOdd<W>), IsOk());
  const auto take = [&](auto done) { store->Take(spec, 1, 1min, 1min, done); };
  const StoredRecord job = internal::BlockFor<std::vector<StoredRecord>>(1min, take).value().at(0);
  StoredRecord earlier = job;
  earlier.record.sign.reset();
  for (const StoredRecord& letter : {job, earlier}) {
    const auto add = [&](auto done) { store->AddDeadLetter(spec, letter, 1min, done); };
    ASSERT_THAT(internal::BlockFor<DurableWrite>(1min, add), IsOk());
  }

  const auto letters = DurableQueue<R>(store, spec.name).DeadLetters().value();

  EXPECT_THAT(job.record.bytes, SizeIs(8));
  ASSERT_THAT(letters, SizeIs(2));
  EXPECT_THAT(letters[0].value, StatusIs(Code::kDataLoss, HasSubstr(kMisfit)));
  EXPECT_THAT(letters[1].value, IsOkAndHolds(kOdd<R>));
  EXPECT_THAT(DurableQueue<W>(store, spec.name).DeadLetters()->at(0).value, IsOkAndHolds(kOdd<W>));
}

}  // namespace quern::signs_test
