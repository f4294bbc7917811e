// Nodes and grains that end at the same time, or are called while they end.

#include <array>
#include <atomic>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "ledger_cluster.h"
#include "quern/channels.h"
#include "quern/cluster_client.h"
#include "quern/election.h"
#include "quern/gossip/gossip.h"
#include "quern/quorum.h"
#include "quern/topics.h"

namespace quern::ledger {
namespace {

using namespace std::chrono_literals;
using ::testing::AnyOf, ::testing::Contains;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;
using Code = absl::StatusCode;

std::future<Status> StopAsync(ClusterNode& node) {
  return std::async(std::launch::async, [&node] { return node.Stop(); });
}

TEST(NodeLifeTest, AllNodesStopAtTheSameTimeAndStartAgainAtTheSameTime) {
  const LedgerCluster cluster;
  for (int run = 1; run <= 2; ++run) {
    std::vector<std::future<std::unique_ptr<ClusterNode>>> starting;
    for (const char* name : {"a", "b", "c"}) {
      starting.push_back(
          std::async(std::launch::async, [&, name] { return cluster.Start(name, 3); }));
    }
    const std::array nodes = {starting[0].get(), starting[1].get(), starting[2].get()};

    for (size_t i = 0; i < 30; ++i) {
      EXPECT_THAT(Add(*nodes.at(i % 3), std::to_string(i), 1), IsOkAndHolds(run));
    }

    std::array stopping = {StopAsync(*nodes[0]), StopAsync(*nodes[1]), StopAsync(*nodes[2])};
    for (std::future<Status>& stopped : stopping) EXPECT_THAT(stopped.get(), IsOk());
  }
}

TEST(NodeLifeTest, ALeavingNodePlacesNewGrainsOnOtherNodes) {
  const Channel<int> ending(1);
  const Channel<int> may_end(1);
  LedgerCluster cluster;
  cluster.placement.strategy = PlacementStrategy::kLocal;
  const auto staying = cluster.Start("staying");
  cluster.on_end = [&](const std::string&) {
    ending.TrySend(0);
    EXPECT_THAT(may_end.Receive(kPatience), IsOk());
  };
  const auto leaving = cluster.Start("leaving", 2);
  ASSERT_THAT(Where(*leaving, "slow"), IsOkAndHolds("leaving"));

  std::future<Status> stopped = StopAsync(*leaving);
  ASSERT_THAT(ending.Receive(kPatience), IsOk());

  for (int i = 0; i < 20; ++i) {
    EXPECT_THAT(Where(*leaving, "new-" + std::to_string(i)), IsOkAndHolds("staying"));
  }
  may_end.TrySend(0);
  EXPECT_THAT(stopped.get(), IsOk());
}

TEST(NodeLifeTest, CallsOfPlainThreadsReturnAlthoughTheNodeCannotLeave) {
  constexpr Duration kForEver = Duration::max();
  LedgerCluster cluster;
  cluster.options.expected_members = 3;
  cluster.options.system.stop_timeout = 6s;  // the leave fails long before the lease ends
  std::map<std::string, std::future<Status>> calls;
  const auto node = cluster.Start("a");
  System& system = node->system();
  const auto call = [&](const std::string& name, auto wait) {
    calls[name] = std::async(std::launch::async, std::move(wait));
  };
  const Election election(system, "e");
  const LockGuard term = election.Campaign().value();
  LockGuard guard = ClusterLock(system, "l").Acquire().value();
  LeaderObserver observer = election.Observe();
  ASSERT_THAT(observer.Next(kPatience), IsOk());
  auto values = system.Receive<int>("values").value();
  auto unread = system.Send<int>("unread").value();
  auto news = system.topics().Subscribe<int>("news").value();
  auto listener = node->ListenForStreams("files").value();
  const auto gossip = node->gossip();
  const auto stall = [&](bool on) {
    for (const char* connection : {"a", "test"}) cluster.store().Stall(connection, on);
  };
  stall(true);

  call("candidate", [&] { return election.KeepLeading([](const LockGuard&) {}); });
  call("leader", [&] { return term.HoldFor(kForEver); });
  call("observer", [&] { return observer.Next().status(); });
  call("query", [&] { return ClusterLock(system, "q").Query(kForEver).status(); });
  call("release", [&] { return guard.Release(kForEver); });
  call("quorum", [&] { return WaitForQuorum(system, kForEver); });
  call("members", [&] { return node->WaitForMembers(2, kForEver); });
  call("gossip", [&] { return gossip->WaitForAll(); });
  call("receiver", [&] { return values.Receive().status(); });
  call("sender", [&] { return unread.Send(1, kForEver).Wait().status(); });
  call("subscriber", [&] { return news.Receive().status(); });
  call("publisher", [&] { return system.topics().WaitForSubscribers<int>("other"); });
  call("listener", [&] { return listener.Accept().status(); });
  call("ask", [&] { return Add(*node, "x", 1, kForEver).status(); });
  EXPECT_THAT(node->Stop(),
              StatusIs(Code::kDeadlineExceeded, ::testing::HasSubstr("control plane")));

  for (auto& [name, result] : calls) {
    // An ask ends by itself if its grain is not located within kPatience.
    EXPECT_EQ(result.wait_for(kPatience / 2), std::future_status::ready) << name;
  }
  EXPECT_THAT(node->Drain(kForEver), StatusIs(Code::kFailedPrecondition));
  stall(false);
  for (auto& [name, result] : calls) EXPECT_FALSE(result.get().ok()) << name;
}

struct MuteApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "mute";
};

// Never answers.
struct Mute : Actor<MuteApi> {
  explicit Mute(std::atomic<int>* its_count) : count(its_count) {}
  void On(const int64_t&, Deferred<int64_t> reply) {
    open.push_back(std::move(reply));
    ++*count;
    count->notify_all();
  }
  std::atomic<int>* const count;
  std::vector<Deferred<int64_t>> open;
};

TEST(NodeLifeTest, AnAskOfAnotherNodeEndsWithAFailedLeaveWhichIsRepeated) {
  LedgerCluster cluster;
  cluster.options.system.stop_timeout = 3s;
  std::atomic<int> asked{0};
  std::future<Status> ask;
  const auto stays = cluster.Start("a");
  const auto stops = cluster.Start("b", 2);
  ASSERT_THAT(stays->system().Spawn<Mute>("mute", &asked), IsOk());
  const auto mute = stops->system().Find<MuteApi>("//a/mute").value();
  ask = std::async(std::launch::async,
                   [mute] { return mute.Ask(int64_t{1}, Duration::max()).status(); });
  asked.wait(0);
  cluster.store().Stall("b", true);

  EXPECT_THAT(stops->Stop(), StatusIs(Code::kDeadlineExceeded));

  ASSERT_EQ(ask.wait_for(kPatience), std::future_status::ready);
  EXPECT_THAT(ask.get(), StatusIs(Code::kDeadlineExceeded, ::testing::HasSubstr("stopped")));
  cluster.store().Stall("b", false);
  while (stays->Members().size() > 1) std::this_thread::yield();
}

TEST(NodeLifeTest, AnAskOfAClientEndsWithItsSystem) {
  LedgerCluster cluster;
  std::atomic<int> asked{0};
  std::future<Status> ask;
  const auto node = cluster.Start("a");
  ASSERT_THAT(node->system().Spawn<Mute>("mute", &asked), IsOk());
  const auto client = ClusterClient::Connect({.cluster = cluster.options.cluster,
                                              .nodes = {node->Members()[0].address}})
                          .value();
  const auto mute = client->Find<MuteApi>("//a/mute").value();
  ask = std::async(std::launch::async,
                   [mute] { return mute.Ask(int64_t{1}, Duration::max()).status(); });
  asked.wait(0);

  client->system().Stop();

  ASSERT_EQ(ask.wait_for(kPatience), std::future_status::ready);
  EXPECT_THAT(ask.get(), StatusIs(Code::kDeadlineExceeded, ::testing::HasSubstr("stopped")));
}

// The grains "a" and "b" are on the nodes of those names, and call each other in OnDeactivate.
class MutualEndTest : public ::testing::Test {
 protected:
  using Call = std::function<Status(const Ref<LedgerApi>& other)>;

  // Ends both grains. Each makes its call once both are in OnDeactivate. Returns the two results.
  std::vector<Status> EndBoth(Call call) {
    cluster_.placement.strategy = PlacementStrategy::kLocal;
    cluster_.on_end = [this, call = std::move(call)](const std::string& key) {
      if (++ends_ > 2) return;
      const size_t self = key == "a" ? 0 : 1;
      arrived_.at(self).TrySend(0);
      EXPECT_THAT(arrived_.at(1 - self).Receive(kPatience), IsOk());
      results_.TrySend({call(nodes_.at(self)->Grain<LedgerApi>(self == 0 ? "b" : "a"))});
    };
    nodes_ = {cluster_.Start("a"), cluster_.Start("b", 2)};
    EXPECT_THAT(nodes_[0]->WaitForMembers(2, kPatience), IsOk());
    for (const auto& node : nodes_) EXPECT_THAT(Add(*node, node->name(), 1), IsOkAndHolds(1));
    for (const auto& node : nodes_) {
      EXPECT_THAT(node->system().Deactivate(node->Grain<LedgerApi>(node->name())), IsOk());
    }
    return {results_.Receive(kPatience).value().status, results_.Receive(kPatience).value().status};
  }

  // Counts the tells that a node has dropped because it knew a newer activation of their sender.
  int64_t SupersededTells() const {
    int64_t count = 0;
    for (const auto& node : nodes_) {
      for (const DeadLetter& letter : node->system().RecentDeadLetters()) {
        EXPECT_THAT(letter.why, ::testing::HasSubstr("superseded by epoch"));
        ++count;
      }
    }
    return count;
  }

  struct Result {
    Status status;
  };

  std::atomic<int> ends_{0};
  const std::array<Channel<int>, 2> arrived_{Channel<int>(1), Channel<int>(1)};
  const Channel<Result> results_{2};
  LedgerCluster cluster_;
  std::array<std::unique_ptr<ClusterNode>, 2> nodes_;
};

TEST_F(MutualEndTest, AsksBetweenTwoEndingGrainsEndByTheirTimeoutAndBothGrainsReturn) {
  const std::vector<Status> results =
      EndBoth([](const Ref<LedgerApi>& other) { return other.Ask(int64_t{0}, 500ms).status(); });

  EXPECT_THAT(results,
              Contains(AnyOf(StatusIs(Code::kDeadlineExceeded), StatusIs(Code::kUnavailable))));
  EXPECT_THAT(Add(*nodes_[0], "b", 1), IsOkAndHolds(2));
  EXPECT_THAT(Add(*nodes_[1], "a", 1), IsOkAndHolds(2));
}

// One tell activates the sender of the other one again, which may supersede that tell on its way.
TEST_F(MutualEndTest, TellsBetweenTwoEndingGrainsArrive) {
  EndBoth([](const Ref<LedgerApi>& other) {
    EXPECT_EQ(other.Tell(int64_t{10}), TellResult::kAccepted);
    return absl::OkStatus();
  });

  // The asks come from other senders than the tells, so they may arrive first.
  const Time deadline = SystemClock().Now() + kPatience;
  int64_t applied = 0;
  while (applied + SupersededTells() < 2 && SystemClock().Now() < deadline) {
    applied = (Add(*nodes_[0], "a", 0).value() + Add(*nodes_[0], "b", 0).value()) / 10;
  }
  EXPECT_EQ(applied, 2);
}

TEST(NodeLifeTest, ANodeActivatesNoGrainBeforeItHasJoined) {
  LedgerCluster cluster;
  Status early;
  cluster.options.kinds = {KindOf<Ledger>({}, std::string("a"), cluster.on_end),
                           [&](System& system) {
                             early = system.Grain<LedgerApi>("s").Ask(int64_t{1}).status();
                             return absl::OkStatus();
                           }};

  const auto node = ClusterNode::Start(cluster.options).value();

  EXPECT_THAT(early, StatusIs(Code::kUnavailable, ::testing::HasSubstr("is joining")));
  EXPECT_EQ(node->system().CountGrains(), 0);
}

TEST(NodeLifeTest, TwoClustersInOneProcessShareNothingDespiteEqualNames) {
  const LedgerCluster east("-east");
  const LedgerCluster west("-west");
  std::array east_nodes = {east.Start("a"), east.Start("b", 2)};
  const std::array west_nodes = {west.Start("a"), west.Start("b", 2)};
  for (int i = 0; i < 10; ++i) {
    EXPECT_THAT(Add(*east_nodes[0], std::to_string(i), 1), IsOkAndHolds(1));
    EXPECT_THAT(Add(*west_nodes[0], std::to_string(i), 100), IsOkAndHolds(100));
  }

  east_nodes[0].reset();

  EXPECT_EQ(west_nodes[1]->Members().size(), 2);
  for (int i = 0; i < 10; ++i) {
    EXPECT_THAT(Add(*east_nodes[1], std::to_string(i), 1), IsOkAndHolds(2));
    EXPECT_THAT(Add(*west_nodes[1], std::to_string(i), 100), IsOkAndHolds(200));
  }
}

}  // namespace
}  // namespace quern::ledger
