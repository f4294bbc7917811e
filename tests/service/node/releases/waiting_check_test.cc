// The check before a deployment reads what waits beside the states: maps, messages, replies, workflows and queues.

#include <unistd.h>

#include <cstdlib>

#include "quern/channel/jetstream_store.h"
#include "quern/channel/system_topics.h"
#include "quern/channels.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster_node.h"
#include "quern/outbox.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/history.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/stored_map.h"
#include "quern/workflow.h"
#include "releases.h"

namespace quern::waiting_check_test {

using namespace std::chrono_literals;
using history_test::kPatience;
using ::testing::ExitedWithCode;
using testing::IsOk;

namespace before {
struct Item {
  static constexpr std::string_view kQuernName = "test.Item";
  int64_t debt = 0;
  std::string note = {};
};
}  // namespace before
namespace after {
struct Item {
  static constexpr std::string_view kQuernName = "test.Item";
  int64_t bonus = 0;
  std::string note = {};
};
}  // namespace after
namespace declared {
struct Item {
  static constexpr std::string_view kQuernName = "test.Item";
  static constexpr std::string_view kQuernChanges = "removed debt";
  int64_t bonus = 0;
  std::string note = {};
};
}  // namespace declared

// The releases of a type whose stored messages have no layout. Only the test of those uses the name.
namespace first {
struct Job {
  static constexpr std::string_view kQuernName = "test.Job";
  int64_t debt = 0;
  int64_t cents = 0;
};
}  // namespace first
namespace appended {
struct Job {
  int64_t debt = 0;
  int64_t cents = 0;
  std::string note = {};
};
}  // namespace appended
namespace removed {
struct Job {
  static constexpr std::string_view kQuernName = "test.Job";
  int64_t cents = 0;
};
}  // namespace removed

template <typename T>
internal::MessageType JobType() {
  return {[] { return std::string("test.Job"); }, internal::LayoutSchema<T>()};
}

struct Fill {};
template <typename T>
struct ShelfApi : Protocol<T(Fill)> {
  static constexpr std::string_view kKind = "shelf";
};
template <typename T>
struct SinkApi : Protocol<Confirmation(Batch<T>)> {
  static constexpr std::string_view kKind = "sink";
};

template <typename T>
struct Sink : Grain<SinkApi<T>> {
  StatusOr<Confirmation> On(const Batch<T>&) { return absl::UnavailableError("closed"); }
};

// The key says which part it fills. A large map has more rows than a listing of the states includes.
template <typename T>
struct Shelf : Grain<ShelfApi<T>> {
  StatusOr<T> On(const Fill&, Context& context) {
    if (this->key() == "outbox") count.Send(context.Grain<SinkApi<T>>("main"), T{5});
    for (int i = 0; this->key() == "map" && i < 6; ++i)
      items.Set(i, T{5, std::string(900'000, 'x')});
    return count.SaveThen(T{5});
  }

  StateWithOutbox<int64_t, T> count{this};
  StoredMap<int, T> items{this, "items"};
};

struct MeterApi : Protocol<void(Fill)> {
  static constexpr std::string_view kKind = "meter";
};
template <typename T>
struct Meter : Grain<MeterApi> {
  Status On(const Fill&, Context& context) {
    for (const int number : {1, -5})
      count.Send(context.Grain<SinkApi<T>>("main"), static_cast<T>(number));
    return count.Save();
  }

  StateWithOutbox<int64_t, T> count{this};
  History<T> history{this};
};

struct ShelfWithoutParts : Grain<ShelfApi<before::Item>> {
  before::Item On(const Fill&) { return {}; }

  State<int64_t> count{this};
};

struct NeedsASystem : Grain<ShelfApi<before::Item>> {
  NeedsASystem() { throw std::logic_error("no System"); }
  before::Item On(const Fill&) { return {}; }
};

struct Go {};
struct TripApi : WorkflowApi<void(Fill), Go> {
  static constexpr std::string_view kKind = "trip";
};
template <typename T>
struct Trip : Workflow<TripApi> {
  explicit Trip(std::string first) : step(std::move(first)) {}

  Status Run(const Fill&, Flow& flow) {
    const auto item = flow.Step(step, [](const Attempt&) { return T{5}; });
    return item.ok() ? flow.Await<Go>("go").status() : item.status();
  }

  std::string step;
};

class WaitingCheckTest : public ::testing::Test {
 protected:
  // A child runs the test again up to its own check, so it gets the folder through its environment.
  WaitingCheckTest() {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    if (std::getenv(kFolder) != nullptr)
      return;  // NOLINT(concurrency-mt-unsafe): no other thread runs yet
    setenv(kFolder, folder_.emplace().path().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  }
  ~WaitingCheckTest() override { unsetenv(kFolder); }  // NOLINT(concurrency-mt-unsafe)

  static ClusterNodeOptions OptionsWith(std::vector<HostedKind> kinds) {
    kinds.emplace_back(SchedulesKind());
    ClusterNodeOptions options{.cluster = "shop", .kinds = std::move(kinds)};
    options.data = std::getenv(kFolder);  // NOLINT(concurrency-mt-unsafe)
    options.log = LogLevel::kError;
    return options;
  }

  template <typename T>
  static std::vector<HostedKind> Shelves() {
    return {KindOf<Shelf<T>>({.keep_replies = 1h}), KindOf<Sink<T>>()};
  }

  void RunFirstRelease(std::vector<HostedKind> kinds,
                       const std::function<void(ClusterNode&)>& use) {
    if (folder_.has_value()) use(*ClusterNode::Start(OptionsWith(std::move(kinds))).value());
  }

  void FillShelf(const std::string& key) {
    RunFirstRelease(Shelves<before::Item>(), [&](ClusterNode& node) {
      const HeaderScope keyed({{key == "reply" ? kIdempotencyKeyHeader : "unused", "one"}});
      EXPECT_THAT(node.Grain<ShelfApi<before::Item>>(key).Ask(Fill{}, kPatience), IsOk());
    });
  }

  static void Check(std::vector<HostedKind> kinds) {
    dup2(STDERR_FILENO, STDOUT_FILENO);
    ClusterNodeOptions options = OptionsWith(std::move(kinds));
    options.check_release = true;
    ClusterNode::Start(options).IgnoreError();
  }

  static constexpr char kFolder[] = "WAITING_CHECK_TEST_FOLDER";

  std::optional<TempFolder> folder_;
};

TEST_F(WaitingCheckTest, ItReadsTheEntriesOfALargeMap) {
  FillShelf("map");

  EXPECT_EXIT(Check(Shelves<declared::Item>()), ExitedWithCode(0), "Nothing would be refused");
  EXPECT_EXIT(Check(Shelves<after::Item>()), ExitedWithCode(1),
              "such as map: the entry .* StoredMap .*removed debt");
}

TEST_F(WaitingCheckTest, ItReadsTheMessagesOfAnOutbox) {
  FillShelf("outbox");

  EXPECT_EXIT(Check(Shelves<declared::Item>()), ExitedWithCode(0), "Nothing would be refused");
  EXPECT_EXIT(Check(Shelves<after::Item>()), ExitedWithCode(1),
              "its outbox has a test.Item for the kind sink: .*removed debt");
  EXPECT_EXIT(Check({KindOf<ShelfWithoutParts>()}), ExitedWithCode(1),
              "an outbox, which its class lacks");
}

TEST_F(WaitingCheckTest, ItReadsTheSignsOfTheNumbersInAnOutboxAndOfEvents) {
  RunFirstRelease({KindOf<Meter<int64_t>>({.keep_events = true})}, [](ClusterNode& node) {
    EXPECT_THAT(node.Grain<MeterApi>("a").Ask(Fill{}, kPatience), IsOk());
  });

  EXPECT_EXIT(Check({KindOf<Meter<int32_t>>({.keep_events = true})}), ExitedWithCode(0),
              "Nothing would be refused");
  const std::vector<HostedKind> changed = {KindOf<Meter<uint64_t>>({.keep_events = true})};
  EXPECT_EXIT(Check(changed), ExitedWithCode(1), "int64 for the kind sink: the number is negative");
  EXPECT_EXIT(Check(changed), ExitedWithCode(1), "the event int64, if one is outside the range");
}

TEST_F(WaitingCheckTest, ItReadsStoredReplies) {
  FillShelf("reply");

  EXPECT_EXIT(Check(Shelves<declared::Item>()), ExitedWithCode(0), "Nothing would be refused");
  EXPECT_EXIT(Check(Shelves<after::Item>()), ExitedWithCode(1),
              "such as reply: a stored reply: .*removed debt");
}

TEST_F(WaitingCheckTest, ItFailsForWhatTheRunningReleaseMaySendAndForWhatItCannotCheck) {
  FillShelf("nothing");

  EXPECT_EXIT(Check(Shelves<after::Item>()), ExitedWithCode(1),
              "possible: the reply to .*Fill: .*removed debt");
  EXPECT_EXIT(Check({KindOf<NeedsASystem>()}), ExitedWithCode(2), "not checked: shelf");
}

// It makes after::Item the one type of its name that this program receives.
Status OpenMails(Channels& channels) { return channels.Receive<after::Item>("mails").status(); }
// It does the same for uint64_t among the integers.
Status OpenCounts(Channels& channels) { return channels.Receive<uint64_t>("counts").status(); }

TEST_F(WaitingCheckTest, ItReadsWaitingJobsAndUnreadMessagesOfTopics) {
  constexpr char kUrl[] = "WAITING_CHECK_TEST_URL";
  std::unique_ptr<cluster::LocalNatsServer> server;
  std::shared_ptr<DurableStore> store;
  const auto on_nats = [&] {
    ClusterNodeOptions options = OptionsWith({});
    options.control_plane = std::getenv(kUrl);  // NOLINT(concurrency-mt-unsafe)
    options.allow_old_nats_server = options.nats_syncs_always = true;
    return options;
  };
  if (folder_.has_value()) {
    server = cluster::LocalNatsServer::Start({.data_folder = folder_->path() + "/nats"}).value();
    setenv(kUrl, server->url().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
    ASSERT_THAT(ClusterNode::Start(on_nats()), IsOk());
    store = JetStreamStore({.url = server->url(), .cluster = "shop"}).value();
  }
  const auto add = [&](const std::string& queue, const std::string& type, const auto& value) {
    DurableRecord record{.type = type, .topic = queue.empty() ? "items.new" : ""};
    internal::EncodeBytes(value, &record.bytes);
    record.sign =
        internal::SignBeside(internal::SignOf<std::decay_t<decltype(value)>>(), record.bytes);
    if (store == nullptr) return;
    const auto write = [&](auto done) {
      if (!queue.empty()) return store->Enqueue({queue, type}, record, kPatience, done);
      store->SaveSubscriber({"topics"}, {"audit", 1, "items.*"}, kPatience, [=](const Status&) {
        store->Append({"topics"}, record, kPatience, done);
      });
    };
    EXPECT_THAT(internal::BlockFor<DurableWrite>(kPatience, write), IsOk());
  };
  const auto check = [&] {
    dup2(STDERR_FILENO, STDOUT_FILENO);
    ClusterNodeOptions options = on_nats();
    options.check_release = true;
    ClusterNode::Start(options).IgnoreError();
  };

  add("mails", "test.Item", after::Item{1});
  EXPECT_EXIT(check(), ExitedWithCode(0), "the queue mails: 1 waiting");
  add("counts", "int64", UINT64_MAX);
  add("counts", "int64", int64_t{5});
  EXPECT_EXIT(check(), ExitedWithCode(0), "the queue counts: 2 waiting");
  add("bills", "test.Bill", after::Item{1});
  EXPECT_EXIT(check(), ExitedWithCode(2), "not checked: the queue bills has a test.Bill");
  add("mails", "test.Item", before::Item{1});
  add("", "test.Item", before::Item{1});
  EXPECT_EXIT(check(), ExitedWithCode(1),
              "1 of 2 messages: .*removed debt.*subscription audit: 1 waiting.*removed debt");
  add("counts", "int64", int64_t{-5});
  EXPECT_EXIT(check(), ExitedWithCode(1), "1 of 3 messages: the number is negative");
}

TEST(MessageTypeTest, AMessageWithoutALayoutIsRefusedOnlyIfItsNumbersHaveChanged) {
  std::string bare;
  Codec<first::Job>::Encode({5, 7}, &bare);
  std::string named;
  internal::EncodeBytes(first::Job{5, 7}, &named);
  const auto same = JobType<first::Job>();
  const auto longer = JobType<appended::Job>();
  const auto shorter = JobType<removed::Job>();

  internal::MessageType::CountAwaited(1);
  EXPECT_TRUE(absl::IsUnavailable(same.Check(bare)));
  internal::MessageType::CompareWith(
      {{internal::FirstLayoutKey("test.Job"), std::string(internal::SplitLayout(named).layout)}});
  internal::MessageType::CountAwaited(-1);

  EXPECT_THAT(same.Check(bare), IsOk());
  EXPECT_THAT(longer.Check(bare), IsOk());
  EXPECT_THAT(shorter.Check(named), IsOk());
  EXPECT_TRUE(absl::IsDataLoss(shorter.Check(bare)));
}

TEST_F(WaitingCheckTest, ItAndTheNodesRefuseMessagesWithoutALayoutAfterAChangeOfTheirNumbers) {
  constexpr char kUrl[] = "WAITING_CHECK_TEST_URL";
  std::unique_ptr<cluster::LocalNatsServer> server;
  std::shared_ptr<DurableStore> store;
  const auto start = [&](bool checks) {
    ClusterNodeOptions options = OptionsWith({});
    options.control_plane = std::getenv(kUrl);  // NOLINT(concurrency-mt-unsafe)
    options.allow_old_nats_server = options.nats_syncs_always = true;
    options.check_release = checks;
    if (checks) dup2(STDERR_FILENO, STDOUT_FILENO);
    return ClusterNode::Start(options).value();
  };
  if (folder_.has_value()) {
    server = cluster::LocalNatsServer::Start({.data_folder = folder_->path() + "/nats"}).value();
    setenv(kUrl, server->url().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
    const auto type = JobType<first::Job>();
    start(/*checks=*/false);
    store = JetStreamStore({.url = server->url(), .cluster = "shop"}).value();
    std::string bytes[2];
    Codec<first::Job>::Encode({5, 6}, &bytes[0]);
    internal::EncodeBytes(first::Job{5, 7}, &bytes[1]);
    for (const std::string& one : bytes) {
      const auto enqueue = [&](auto done) {
        store->Enqueue({"jobs", "test.Job"}, {"test.Job", one}, kPatience, done);
      };
      const auto append = [&](auto done) {
        store->Append({"topics"}, {"test.Job", one, "", "jobs"}, kPatience, done);
      };
      ASSERT_THAT(internal::BlockFor<DurableWrite>(kPatience, enqueue), IsOk());
      ASSERT_THAT(internal::BlockFor<DurableWrite>(kPatience, append), IsOk());
    }
  }
  const auto type = JobType<removed::Job>();

  EXPECT_EXIT(start(/*checks=*/true), ExitedWithCode(1),
              "1 of 2 messages: .*without the names of its fields");

  const auto node = start(/*checks=*/false);
  auto jobs =
      node->system().Receive<removed::Job>("jobs", {.delivery = DeliveryMode::kDurable}).value();
  EXPECT_EQ(jobs.Receive(kPatience).value().cents, 7);
  auto log = node->system()
                 .topics()
                 .Subscribe<removed::Job>("jobs", {.replay = Replay::FromStart()})
                 .value();
  const auto message = log.Receive(kPatience).value();
  EXPECT_EQ(message.value.cents, 7);
  EXPECT_EQ(message.lost, 1U);
}

TEST_F(WaitingCheckTest, ItNamesTheWorkflowsThatWouldStall) {
  const auto trips = []<typename T = before::Item>(uint32_t version, const char* step) {
    return std::vector<HostedKind>{WorkflowKind<Trip<T>>({.version = version}, std::string(step))};
  };
  RunFirstRelease(trips(2, "pack"), [](ClusterNode& node) {
    const auto trip = node.Grain<TripApi>("rome");
    ASSERT_THAT(trip.Ask(Fill{}, kPatience), IsOk());
    const Time deadline = SystemClock().Now() + kPatience;
    while (trip.Ask(DescribeWorkflow{}, kPatience).value().steps.size() < 2)
      ASSERT_LT(SystemClock().Now(), deadline);
  });

  EXPECT_EXIT(Check(trips(3, "pack")), ExitedWithCode(0), "trip: 1 state");
  EXPECT_EXIT(Check(trips(1, "pack")), ExitedWithCode(1),
              "such as rome: the workflow would stall: it has version 2");
  EXPECT_EXIT(Check(trips(2, "book")), ExitedWithCode(1), "step 1 was \"pack\"");
  EXPECT_EXIT(Check(trips.operator()<after::Item>(2, "pack")), ExitedWithCode(1),
              "result of \"pack\" does not parse");
}

}  // namespace quern::waiting_check_test
