// Joins, drains and rolling restarts keep each sender's order, and neither drop a tell nor fail an ask.

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/ask_many.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::moves_test {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::TestCluster;

constexpr int kPeers = 8;
constexpr std::array kRelays = {100, 101, 102};
constexpr int kProgram = -1;  // the sender that is no grain

struct Numbered {
  int32_t from = 0;
  int32_t number = 0;
};
struct Tick {};
struct Ping {};
struct PeerApi : Protocol<void(Numbered), void(Tick), void(Ping)> {
  static constexpr std::string_view kKind = "peer";
};

// The numbers that each sender has sent to each receiver, and those that have arrived.
struct Ledger {
  Numbered Next(int from, int to) { return {from, ++sent[{from, to}]}; }
  void Receive(const Numbered& message, int to) {
    int& last = received[{message.from, to}];
    if (message.number != last + 1 && faults.size() < 5) {
      faults.push_back(
          absl::StrCat(message.from, " to ", to, ": ", message.number, " after ", last));
    }
    last = message.number;
  }

  std::map<std::pair<int, int>, int> sent;
  std::map<std::pair<int, int>, int> received;
  std::vector<std::string> faults;
  int activations = 0;
  bool ticks = true;
};

// It tells both its neighbours at each tick and when it ends. The tick's sleep lets its mailbox fill.
struct Peer : Grain<PeerApi> {
  Peer(Ledger* its_ledger, int its_end_every) : ledger(its_ledger), end_every(its_end_every) {}

  Status OnActivate() override {
    ++ledger->activations;
    return absl::OkStatus();
  }
  void On(const Numbered& message) { ledger->Receive(message, Number()); }
  void On(const Ping&) {}
  void On(const Tick&, Context& context) {
    if (!ledger->ticks) return;
    TellNeighbours(context.system());
    context.Sleep(25ms).IgnoreError();
    Self().Tell(Tick{});
    system = &context.system();
    if (++ticks == end_every) DeactivateSoon();
  }
  void OnDeactivate(const Status& /*why*/) override {
    if (system != nullptr && ledger->ticks) TellNeighbours(*system);
  }

  int Number() const { return std::stoi(id().key); }
  void TellNeighbours(System& on) {
    for (const int to : {(Number() + 1) % kPeers, (Number() + kPeers - 1) % kPeers}) {
      on.Grain<PeerApi>(std::to_string(to)).Tell(ledger->Next(Number(), to));
    }
  }

  Ledger* const ledger;
  const int end_every;  // ticks; 0: never
  int ticks = 0;
  System* system = nullptr;
  State<int64_t> state{this};  // its claim makes an activation take time
};

struct RelayApi : Protocol<void(Numbered)> {
  static constexpr std::string_view kKind = "relay";
  using Arguments = int32_t;
};

// A named actor that passes each message on to a peer. Its arguments cannot carry the ledger.
struct Relay : Actor<RelayApi> {
  static inline Ledger* ledger = nullptr;

  explicit Relay(int32_t its_number) : number(its_number) {}

  void On(const Numbered& message, Context& context) const {
    ledger->Receive(message, number);
    context.Sleep(5ms).IgnoreError();
    context.system().Grain<PeerApi>("0").Tell(ledger->Next(number, 0));
  }

  const int32_t number;
};

// It sends tells and asks to all peers from a node that stays.
struct Program : Actor<Protocol<void(Tick)>> {
  explicit Program(Ledger* its_ledger) : ledger(its_ledger) {}

  void On(const Tick&, Context& context) {
    if (!ledger->ticks) return;
    for (int to = 0; to < kPeers; ++to) {
      const Ref<PeerApi> peer = context.system().Grain<PeerApi>(std::to_string(to));
      AskThen(peer, ledger->Next(kProgram, to), 10s, [ledger = ledger](const Status& answer) {
        if (!answer.ok()) ledger->faults.push_back(answer.ToString());
      });
      peer.Tell(ledger->Next(kProgram, to));
    }
    for (const int to : kRelays) {
      Named<RelayApi>(context.system(), std::to_string(to)).Tell(ledger->Next(kProgram, to));
    }
    context.Sleep(30ms).IgnoreError();
    Self().Tell(Tick{});
  }

  Ledger* const ledger;
};

// It asks all peers at once, again and again.
struct Poller : Actor<Protocol<void(Tick)>> {
  explicit Poller(Ledger* its_ledger) : ledger(its_ledger) {}

  void On(const Tick&, Context& context) {
    if (!ledger->ticks) return;
    std::vector<Ref<PeerApi>> peers;
    peers.reserve(kPeers);
    for (int to = 0; to < kPeers; ++to) peers.push_back(context.Grain<PeerApi>(std::to_string(to)));
    for (const Status& answer : AskMany(peers, Ping{}, 10s)) {
      if (!answer.ok()) ledger->faults.push_back("AskMany: " + answer.ToString());
    }
    After(5ms, Tick{});
  }

  Ledger* const ledger;
};

// The parameters are the seed, and the round trip between two nodes in milliseconds.
class MovesTest : public ::testing::TestWithParam<std::tuple<int, int>> {
 protected:
  // Node 0 hosts nothing, and neither does the first of several datacenters.
  void Start(PlacementStrategy strategy, int end_every = 0,
             const std::vector<std::string>& datacenters = {}) {
    Relay::ledger = &ledger_;
    const HostedKind peers =
        KindOf<Peer>({.placement = {.strategy = strategy}}, &ledger_, end_every);
    cluster_.emplace(
        testing::TestClusterOptions{.seed = static_cast<uint64_t>(std::get<0>(GetParam())),
                                    .nodes = datacenters.empty() ? 4 : 3,
                                    .configure =
                                        [peers](int node, ClusterNodeOptions& options) {
                                          if (node == 0 || options.datacenter == "callers") return;
                                          options.kinds = {peers, NamedKindOf<Relay>()};
                                        },
                                    .datacenters = datacenters,
                                    .node_round_trip = std::get<1>(GetParam()) * 1ms});
    cluster_->store().SetLatency(2ms, 20ms);
    System& outside = cluster_->system(0);
    for (const int relay : kRelays) {
      ASSERT_THAT(SpawnNamed<RelayApi>(cluster_->system(3), std::to_string(relay), relay), IsOk());
    }
    for (int peer = 0; peer < kPeers; ++peer)
      outside.Grain<PeerApi>(std::to_string(peer)).Tell(Tick{});
    outside.Spawn<Program>("program", &ledger_).value().Tell(Tick{});
    outside.Spawn<Poller>("poller", &ledger_).value().Tell(Tick{});
    cluster_->RunFor(1s);
  }

  void ExpectAllInOrder(int moves_min) {
    cluster_->RunFor(500ms);
    ledger_.ticks = false;
    cluster_->RunFor(5s);
    EXPECT_THAT(ledger_.faults, IsEmpty());
    EXPECT_EQ(ledger_.received, ledger_.sent);
    EXPECT_GE(ledger_.activations, kPeers + moves_min);
  }

  Ledger ledger_;
  std::optional<TestCluster> cluster_;
};

// QUERN_SIM_SEEDS=100 runs the first hundred.
std::vector<int> Seeds() {
  const char* const count = std::getenv("QUERN_SIM_SEEDS");
  if (count == nullptr) return {1, 2, 11, 19};
  std::vector<int> seeds(std::strtoul(count, nullptr, 10));
  std::iota(seeds.begin(), seeds.end(), 1);
  return seeds;
}
INSTANTIATE_TEST_SUITE_P(Seeds, MovesTest,
                         ::testing::Combine(::testing::ValuesIn(Seeds()),
                                            ::testing::Values(0, 40)));

TEST_P(MovesTest, JoinsKeepTheOrderOfEachSender) {
  Start(PlacementStrategy::kHash);

  for (int i = 0; i < 4; ++i) cluster_->Add();
  ASSERT_THAT(cluster_->Settle(), IsOk());
  cluster_->RunFor(3s);

  ExpectAllInOrder(/*moves_min=*/1);
}

TEST_P(MovesTest, DrainsKeepTheOrderOfEachSender) {
  Start(PlacementStrategy::kRandom);

  for (const int node : {1, 2, 3}) {
    ASSERT_THAT(cluster_->Drain(node), IsOk());
    ASSERT_THAT(cluster_->Undrain(node), IsOk());
  }

  ExpectAllInOrder(/*moves_min=*/kPeers);
}

TEST_P(MovesTest, ARollingRestartKeepsTheOrderOfEachSender) {
  Start(PlacementStrategy::kHash);

  for (const int node : {1, 2, 3}) {
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
  }

  ExpectAllInOrder(/*moves_min=*/kPeers);
}

TEST_P(MovesTest, GrainsThatEndAndReturnElsewhereKeepTheOrderOfEachSender) {
  Start(PlacementStrategy::kRandom, /*end_every=*/10);

  cluster_->RunFor(4s);

  ExpectAllInOrder(/*moves_min=*/4 * kPeers);
}

TEST_P(MovesTest, ARollingRestartKeepsTheOrderOfASenderInAnotherDatacenter) {
  Start(PlacementStrategy::kHash, /*end_every=*/0, {"callers", "hosts"});

  for (const int node : cluster_->NodesIn("hosts")) {
    ASSERT_THAT(cluster_->Stop(node), IsOk());
    cluster_->Restart(node);
    ASSERT_THAT(cluster_->Settle(), IsOk());
  }

  ExpectAllInOrder(/*moves_min=*/kPeers);
}

// ---- Replies

struct EchoApi : Protocol<void(Tick)> {
  static constexpr std::string_view kKind = "echo";
};
struct Echo : Grain<EchoApi> {
  void On(const Tick&) {
    if (++handled == 20) DeactivateSoon();
  }
  int handled = 0;
};

// It asks 200 times, one after the other.
struct Asker : Actor<Protocol<void(Tick)>> {
  explicit Asker(std::vector<Status>* its_answers) : answers(its_answers) {}

  void On(const Tick&, Context& context) const {
    const Ref<EchoApi> echo = context.system().Grain<EchoApi>("echo");
    for (int i = 0; i < 200; ++i) answers->push_back(echo.Ask(Tick{}));
  }

  std::vector<Status>* const answers;
};

TEST(LastReplyTest, ItIsAcceptedAlthoughTheSuccessorHasBegunOnTheAskersNode) {
  std::vector<Status> answers;
  TestCluster cluster(
      {.nodes = 2,
       .kinds = {KindOf<Echo>({.placement = {.strategy = PlacementStrategy::kRandom}})}});

  for (int i = 0; i < 8; ++i) {
    cluster.system(i % 2).Spawn<Asker>("asker-" + std::to_string(i), &answers).value().Tell(Tick{});
  }
  ASSERT_TRUE(cluster.RunUntil([&] { return answers.size() == 1'600; }));

  std::erase_if(answers, [](const Status& answer) { return answer.ok(); });
  EXPECT_THAT(answers, IsEmpty());
}

// ---- Balancing and the pace of a leave

struct Wait {};
struct Hit {};
struct PageApi : Protocol<void(Wait), int64_t(Hit)> {
  static constexpr std::string_view kKind = "page";
};

constexpr int kSavesAtOnceMax = 1'000;  // the window of a store that answers in 500 ms is 800

struct Saves {
  int running = 0;
  int most = 0;
  int succeeded = 0;
};

struct Page : Grain<PageApi> {
  explicit Page(Saves* its_saves) : saves(its_saves) {}

  // It waits in an ask, during which a reentrant grain handles other messages.
  Status On(const Wait&, Context& context) {
    if (id().key.starts_with("slow")) return context.Sleep(20s);
    return context.system().Grain<PageApi>("slow-" + id().key, "slow").Ask(Wait{}, 1min);
  }
  int64_t On(const Hit&) { return ++*hits; }
  void OnDeactivate(const Status& /*why*/) override {
    saves->most = std::max(saves->most, ++saves->running);
    saves->succeeded += hits.Save().ok();
    --saves->running;
  }

  Saves* const saves;
  State<int64_t> hits{this};
};

TEST(BalancingTest, AGrainWithASuspendedHandlerAnswersAndMovesAfterIt) {
  Saves saves;
  TestCluster cluster(
      {.nodes = 1,
       .kinds = {
           KindOf<Page>({.reentrancy = Reentrancy::kAllowAll}, &saves),
           KindOf<Page>({.kind = "slow", .placement = {.disable_relocation = true}}, &saves)}});
  const auto page = [&](int key) { return cluster.system(0).Grain<PageApi>(std::to_string(key)); };
  for (int key = 0; key < 10; ++key) page(key).Tell(Wait{});
  cluster.RunFor(1s);

  cluster.Add();
  cluster.RunFor(5s);

  for (int key = 0; key < 10; ++key) EXPECT_THAT(page(key).Ask(Hit{}, 1s), IsOkAndHolds(1));
  cluster.RunFor(20s);
  EXPECT_GT(saves.succeeded, 0);
}

TEST(PacedLeaveTest, ASlowStoreGetsFewSavesAtOnceAndAllGrainsAnswerMeanwhile) {
  constexpr int kPages = 6'000;
  Saves saves;
  TestCluster cluster(
      {.nodes = 2,
       .kinds = {KindOf<Page>({.placement = {.strategy = PlacementStrategy::kLocal}}, &saves)}});
  const auto page = [&](int node, int key) {
    return cluster.system(node).Grain<PageApi>(std::to_string(key));
  };
  for (int key = 0; key < kPages; ++key) page(0, key).Tell(Hit{});
  cluster.RunFor(5s);
  cluster.store().SetLatency(300ms, 300ms);  // the leave takes longer than a lease
  std::vector<StatusOr<int64_t>> answers;
  for (int key = 0; key < kPages; key += 200) {
    AskThen(page(1, key), Hit{}, 5s, [&](StatusOr<int64_t> hits) { answers.push_back(hits); });
  }

  ASSERT_THAT(cluster.Stop(0), IsOk());

  EXPECT_EQ(saves.succeeded, kPages);
  EXPECT_LE(saves.most, kSavesAtOnceMax);
  EXPECT_THAT(answers, ::testing::AllOf(::testing::SizeIs(30), ::testing::Each(IsOkAndHolds(2))));
}

// A node whose System stops first, as in its destructor, has no grains left for its leave.
class PacedStopTest : public ::testing::Test {
 protected:
  static constexpr int kPages = 6'000;

  PacedStopTest() {
    for (int key = 0; key < kPages; ++key) {
      cluster_.system(0).Grain<PageApi>(std::to_string(key)).Tell(Hit{});
    }
    cluster_.RunFor(5s);
  }

  Saves saves_;
  TestCluster cluster_{{.nodes = 1, .kinds = {KindOf<Page>({}, &saves_)}}};
};

TEST_F(PacedStopTest, ASlowStoreGetsFewSavesAtOnce) {
  cluster_.store().SetLatency(250ms, 250ms);

  cluster_.system(0).Stop();

  EXPECT_EQ(saves_.succeeded, kPages);
  EXPECT_LE(saves_.most, kSavesAtOnceMax);
}

TEST_F(PacedStopTest, AStoreThatOnlyFailsDoesNotHoldUpTheStop) {
  cluster_.store().SetLatency(1h, 1h);
  const Time began = cluster_.clock().Now();

  cluster_.system(0).StopWithin(1h).IgnoreError();

  EXPECT_EQ(saves_.succeeded, 0);
  EXPECT_LT(cluster_.clock().Now() - began, 10 * kStateTimeoutDefault);
}

TEST(PacedIdleEndTest, ASlowStoreGetsFewSavesAtOnceAndAWaitingGrainAnswers) {
  constexpr int kPages = 6'000;
  Saves saves;
  TestCluster cluster({.nodes = 1, .kinds = {KindOf<Page>({.idle_timeout = 10s}, &saves)}});
  const auto page = [&](int key) { return cluster.system(0).Grain<PageApi>(std::to_string(key)); };
  for (int key = 0; key < kPages; ++key) page(key).Tell(Hit{});
  cluster.RunFor(5s);
  cluster.store().SetLatency(250ms, 250ms);

  cluster.RunFor(6s);
  EXPECT_THAT(page(kPages - 1).Ask(Hit{}, 5s), IsOkAndHolds(2));
  cluster.RunFor(30s);

  EXPECT_GE(saves.succeeded, kPages);
  EXPECT_LE(saves.most, kSavesAtOnceMax);
  EXPECT_EQ(cluster.system(0).CountGrains("page"), 0U);
}

}  // namespace quern::moves_test
