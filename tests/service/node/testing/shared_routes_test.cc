// Calls that share a search or a route do not share its fate.

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/transaction.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::shared_routes_test {

using namespace std::chrono_literals;
using ::testing::ElementsAreArray;

struct Get {};
struct Peek {
  static constexpr bool kQuernRead = true;
};
struct Note {
  int32_t number = 0;
};
struct DeskApi : Protocol<int32_t(Get), int32_t(Peek), void(Note)> {
  static constexpr std::string_view kKind = "desk";
};

struct World {
  Duration start_takes = {};
  Status start_fails;
  bool ends_after_each_call = false;
  bool ends_at_once = false;
  int starts = 0;
  int answers = 0;
  std::vector<int> notes;
};

struct Desk : Grain<DeskApi> {
  explicit Desk(World* its_world) : world(its_world) {}

  Status OnActivate() override {
    ++world->starts;
    if (world->start_takes > 0s) SleepFor(world->start_takes).IgnoreError();
    if (world->ends_at_once) DeactivateSoon();
    return world->start_fails;
  }
  int32_t On(const Get&) {
    if (world->ends_after_each_call) DeactivateSoon();
    return ++world->answers;
  }
  int32_t On(const Peek&) const { return world->answers; }
  void On(const Note& note) { world->notes.push_back(note.number); }

  World* const world;
};

struct Add {
  int64_t cents = 0;
};
struct AccountApi : Protocol<int64_t(Add)> {
  static constexpr std::string_view kKind = "account";
};
struct Book {
  int64_t cents = 0;
};
struct Account : Grain<AccountApi> {
  StatusOr<int64_t> On(const Add& add) {
    return book.Update([&](Book& b) { return b.cents += add.cents; });
  }
  State<Book> book{this};
};

struct Begin {
  int32_t job = 0;
};
struct RunnerApi : Protocol<void(Begin)> {};
struct Runner : Actor<RunnerApi> {
  explicit Runner(std::function<Status(Context&)> its_job) : job(std::move(its_job)) {}
  Status On(const Begin&, Context& context) { return job(context); }
  std::function<Status(Context&)> job;
};

class SharedRoutesTest : public ::testing::Test {
 protected:
  static constexpr int kFar = 5;  // a node of us

  void Start(std::vector<std::string> datacenters = {},
             PlacementStrategy strategy = PlacementStrategy::kHash) {
    cluster_.emplace(TestClusterOptions{
        .kinds = {KindOf<Desk>({.idle_timeout = 1h, .placement = {.strategy = strategy}}, &world_),
                  KindOf<Account>({.transactional = true})},
        .datacenters = std::move(datacenters)});
  }

  Ref<DeskApi> DeskFrom(int node, const std::string& key = "a") {
    return cluster_->system(node).Grain<DeskApi>(key);
  }
  Ref<AccountApi> AccountFrom(int node, const std::string& key) {
    return cluster_->system(node).Grain<AccountApi>(key);
  }
  Time Now() { return cluster_->clock().Now(); }

  // Activates the desk in the first datacenter, and returns its node.
  int PlaceDesk() {
    EXPECT_TRUE(DeskFrom(0).Ask(Get{}).ok());
    return cluster_->NodeOf({"desk", "a"}).value();
  }

  Pending<void> RunOn(int node, std::function<Status(Context&)> job) {
    const std::string name = "runner-" + std::to_string(++runners_);
    return cluster_->system(node)
        .Spawn<Runner>(name, std::move(job))
        .value()
        .AskAsync(Begin{}, 100s);
  }

  // Returns the outcome of an ask of 10 s that follows one of 30 ms.
  Status AskAfterAShortOne(const Ref<DeskApi>& desk, Duration max_age = {}) {
    auto brief = RunOn(asker_, [=](Context&) {
      return desk.Ask(Peek{}, {.timeout = 30ms, .max_age = max_age}).status();
    });
    cluster_->RunFor(5ms);
    Status patient = desk.Ask(Peek{}, {.timeout = 10s, .max_age = max_age}).status();
    EXPECT_FALSE(brief.Await().ok());
    return patient;
  }

  // Returns the first error of 16 callers that each ask 20 times.
  Status AskInLoops(int node, bool async) {
    std::vector<Pending<void>> callers;
    for (int i = 0; i < 16; ++i) {
      callers.push_back(RunOn(node, [async](Context& context) {
        const auto desk = context.Grain<DeskApi>("a");
        Status all;
        for (int j = 0; j < 20; ++j)
          all.Update((async ? desk.AskAsync(Get{}, 5s).Await() : desk.Ask(Get{}, 5s)).status());
        return all;
      }));
    }
    Status all;
    for (Pending<void>& caller : callers) all.Update(caller.Await());
    return all;
  }

  // Returns the numbers of the tells that were sent.
  std::vector<int> TellEvery(Duration period, int count) {
    std::vector<int> sent(static_cast<size_t>(count));
    std::iota(sent.begin(), sent.end(), 1);
    for (const int number : sent) {
      EXPECT_EQ(DeskFrom(kFar).Tell(Note{number}), TellResult::kAccepted) << number;
      cluster_->RunFor(period);
    }
    cluster_->RunFor(30s);
    return sent;
  }

  // Begins a transfer that holds its locks for 1.5 s, and runs the first second of it.
  Pending<void> BeginTransfer(int node) {
    for (const char* key : {"ann", "bob", "cy"})
      EXPECT_TRUE(AccountFrom(0, key).Ask(Add{100}).ok());
    Pending<void> transfer = RunOn(node, [](Context& context) {
      const auto from = context.Grain<AccountApi>("ann");
      const auto to = context.Grain<AccountApi>("bob");
      const auto work = [&](Transaction& tx) {
        Status done = tx.Ask(from, Add{-1}).status();
        done.Update(context.Sleep(1500ms));
        done.Update(tx.Ask(to, Add{1}).status());
        return done;
      };
      return Transact({from, to}, work, {.timeout = 30s});
    });
    cluster_->RunFor(1s);
    return transfer;
  }
  std::string Balances(int node) {
    return std::to_string(AccountFrom(node, "ann").Ask(Add{}).value_or(-1)) + " " +
           std::to_string(AccountFrom(node, "bob").Ask(Add{}).value_or(-1));
  }

  World world_;
  std::optional<TestCluster> cluster_;
  int runners_ = 0;
  int asker_ = 0;
};

TEST_F(SharedRoutesTest, AnAskOutlastsTheSearchOfAShorterOne) {
  Start();
  world_.start_takes = 500ms;

  for (asker_ = 0; asker_ < 3; ++asker_) {
    EXPECT_EQ(AskAfterAShortOne(DeskFrom(asker_, std::to_string(asker_))), Status());
  }
}

TEST_F(SharedRoutesTest, AnAskOutlastsTheClaimAndTheGatewayRequestOfAShorterOne) {
  Start({"eu", "us"});
  PlaceDesk();
  asker_ = kFar;

  EXPECT_EQ(AskAfterAShortOne(DeskFrom(kFar, "unclaimed")), Status());
  EXPECT_EQ(AskAfterAShortOne(DeskFrom(kFar)), Status());
}

TEST_F(SharedRoutesTest, ALocalReadOutlastsTheRequestOfAShorterOne) {
  Start();
  world_.start_takes = 500ms;

  EXPECT_EQ(AskAfterAShortOne(DeskFrom(0), /*max_age=*/1min), Status());
}

TEST_F(SharedRoutesTest, AFailedActivationReachesAllAskersAtOnce) {
  Start();
  world_.start_takes = 20ms;
  world_.start_fails = absl::UnavailableError("no catalog");
  const Time began = Now();

  const Status patient = AskAfterAShortOne(DeskFrom(0));

  EXPECT_THAT(std::string(patient.message()), ::testing::HasSubstr("no catalog"));
  EXPECT_LT(Now() - began, 30ms);
  EXPECT_EQ(world_.starts, 1);
}

TEST_F(SharedRoutesTest, AsksFollowAGrainThatEndsAfterEachCall) {
  for (const auto strategy : {PlacementStrategy::kHash, PlacementStrategy::kRandom}) {
    Start({}, strategy);
    world_.ends_after_each_call = false;
    const int host = PlaceDesk();
    world_.ends_after_each_call = true;
    world_.answers = 0;

    EXPECT_EQ(AskInLoops((host + 1) % 3, /*async=*/false), Status());
    EXPECT_EQ(AskInLoops((host + 1) % 3, /*async=*/true), Status());
    EXPECT_EQ(AskInLoops(host, /*async=*/false), Status());

    EXPECT_EQ(world_.answers, 3 * 320);
  }
}

TEST_F(SharedRoutesTest, AsksFromAfarFollowAGrainThatEndsAfterEachCall) {
  Start({"eu", "us"});
  PlaceDesk();
  world_.ends_after_each_call = true;

  EXPECT_EQ(AskInLoops(kFar, /*async=*/false), Status());
}

TEST_F(SharedRoutesTest, AnAskBacksOffIfEachActivationEndsAtOnce) {
  Start();
  const int host = PlaceDesk();
  world_.ends_after_each_call = world_.ends_at_once = true;
  ASSERT_TRUE(DeskFrom(0).Ask(Get{}).ok());

  DeskFrom((host + 1) % 3).Ask(Get{}, 5s).IgnoreError();

  EXPECT_LT(world_.starts, 30);
}

TEST_F(SharedRoutesTest, TellsFromAfarWaitInOrderForTheSuccessorOfACrashedHost) {
  for (const Duration period : {Duration(100ms), Duration(2s), Duration(15s)}) {
    Start({"eu", "us"});
    const int host = PlaceDesk();
    TellEvery(1s, 1);
    world_.notes.clear();
    cluster_->Crash(host);
    cluster_->RunFor(100ms);

    const std::vector<int> sent = TellEvery(period, 20);

    EXPECT_THAT(world_.notes, ElementsAreArray(sent));
  }
}

TEST_F(SharedRoutesTest, TellsFromAfarAreLostOnlyUntilTheConnectionToASilentHostEnds) {
  Start({"eu", "us"});
  const int host = PlaceDesk();
  TellEvery(1s, 1);
  world_.notes.clear();
  cluster_->Isolate(host);
  cluster_->Crash(host);

  std::vector<int> sent = TellEvery(4s, 20);

  sent.erase(sent.begin(), sent.begin() + 3);
  EXPECT_THAT(world_.notes, ElementsAreArray(sent));
}

TEST_F(SharedRoutesTest, TheFirstTellsFromAfarOutlastAHostThatIsNotEvictedYet) {
  Start({"eu", "us"});
  const int host = PlaceDesk();
  cluster_->Isolate(host);
  cluster_->Crash(host);

  const std::vector<int> sent = TellEvery(1s, 20);

  EXPECT_THAT(world_.notes, ElementsAreArray(sent));
}

TEST_F(SharedRoutesTest, ATransactionFromAfarCommitsWhileItsHomeIsDrained) {
  Start({"eu", "us"});
  Pending<void> transfer = BeginTransfer(kFar);
  const Time began = Now();

  ASSERT_EQ(cluster_->DrainDatacenter("eu", "us"), Status());
  cluster_->RunFor(300ms);
  auto waiting = AccountFrom(kFar, "bob").AskAsync(Add{}, 10s);

  EXPECT_EQ(transfer.Await(), Status());
  EXPECT_EQ(waiting.Await().value_or(-1), 101);
  EXPECT_LT(Now() - began, 3s);
  EXPECT_EQ(cluster_->FindHome("eu")->holder, "us");
  EXPECT_EQ(Balances(kFar), "99 101");
}

TEST_F(SharedRoutesTest, ATransactionCommitsWhileTheNodeOfItsGrainsGivesThemUp) {
  for (const std::string event : {"drain", "stop", "join"}) {
    for (const int caller : {1, kFar}) {
      SCOPED_TRACE(event + " from " + std::to_string(caller));
      Start({"eu", "us"});
      ASSERT_TRUE(AccountFrom(0, "bob").Ask(Add{}).ok());
      const int host = cluster_->NodeOf({"account", "bob"}).value();
      Pending<void> transfer = BeginTransfer(caller == kFar ? kFar : (host + 1) % 3);
      const Time began = Now();

      if (event == "join") {
        cluster_->Add("eu");
      } else {
        EXPECT_EQ(event == "stop" ? cluster_->Stop(host) : cluster_->Drain(host), Status());
      }

      EXPECT_EQ(transfer.Await(), Status());
      EXPECT_LT(Now() - began, 3s);
      EXPECT_EQ(Balances(kFar), "99 101");
    }
  }
}

}  // namespace quern::testing::shared_routes_test
