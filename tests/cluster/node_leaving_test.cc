// Leaving a cluster: repeatedly, from two threads, as the last node and after an eviction. Then
// another node may start on the same System.

#include <sys/wait.h>
#include <unistd.h>

#include <future>
#include <stdexcept>

#include "node_test_kit.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

using NodeLeavingTest = NodeTest;

TEST_F(NodeLeavingTest, AFailedLeaveMayBeRepeated) {
  lease_ = LeaseTimes().DividedBy(10);
  StartCluster(2);
  for (const char* node : {"node-0", "node-1"}) store_->CutOff(node, true);
  const Status failed = peer(0).node->Leave();
  ASSERT_FALSE(failed.ok());
  for (const char* node : {"node-0", "node-1"}) store_->CutOff(node, false);

  Status left = failed;
  while (absl::IsUnavailable(left)) left = peer(0).node->Leave();

  EXPECT_EQ(left, absl::OkStatus());
  for (const MemberInfo& member : peer(0).node->view().members) EXPECT_NE(member.node_id, "node-0");
}

TEST_F(NodeLeavingTest, LeaveWithinEndsAtItsTimeoutDuringAnOutage) {
  StartCluster(1);
  store_->CutOff("node-0", true);

  const Status left = peer(0).node->LeaveWithin(50ms);

  EXPECT_TRUE(absl::IsDeadlineExceeded(left)) << left;
}

struct LedgerApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "ledger";
};
struct Ledger : Grain<LedgerApi> {
  explicit Ledger(std::atomic<int>* entries) : entries_(entries) {}
  int64_t On(const int64_t&) { return ++*entries_; }
  std::atomic<int>* entries_;
};
struct ReporterApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "reporter";
};
struct Reporter : Grain<ReporterApi> {
  explicit Reporter(System* system) : system_(system) {}
  int64_t On(const int64_t& m) { return m; }
  void OnDeactivate(const Status&) override {
    const Status told = system_->Grain<LedgerApi>("all").Ask(int64_t{1}, kPatience).status();
    EXPECT_EQ(told, absl::OkStatus());
  }
  System* system_;
};

TEST_F(NodeLeavingTest, GrainsOfTheLastNodeMayAskOthersInOnDeactivate) {
  std::atomic<int> entries{0};
  Peer& last = MakePeer();
  ASSERT_EQ(last.system->Host<Ledger>({}, &entries), absl::OkStatus());
  ASSERT_EQ(last.system->Host<Reporter>({}, last.system.get()), absl::OkStatus());
  ASSERT_EQ(Start(last), absl::OkStatus());
  ASSERT_TRUE(last.system->Grain<LedgerApi>("all").Ask(int64_t{1}, kPatience).ok());
  for (const char* key : {"1", "2", "3", "4", "5"}) {
    ASSERT_TRUE(last.system->Grain<ReporterApi>(key).Ask(int64_t{1}, kPatience).ok());
  }

  EXPECT_EQ(last.node->Leave(), absl::OkStatus());

  EXPECT_EQ(entries, 6);
  EXPECT_EQ(last.system->CountGrains(), 0u);
}

// node-1 knows that node-0 is leaving, and sends a tell before it knows that node-0 has left.
TEST_F(NodeLeavingTest, ALateTellToALeavingNodeIsForwarded) {
  StartCluster(2);
  std::string key;
  for (const auto& [name, node] : Fill(peer(1), 20)) {
    if (node == "node-0") key = name;
  }
  const auto leaving = std::make_shared<absl::Notification>();
  const auto told = std::make_shared<absl::Notification>();
  peer(1).node->ObserveViews([leaving, told](const ViewInfo& view) {
    if (leaving->HasBeenNotified() || view.members.at(0).active) return;
    leaving->Notify();
    told->WaitForNotification();  // node-1 reads no further view, but its tells still leave
  });

  // An earlier tell would make the leave wait for node-1 to activate the grain.
  EXPECT_EQ(peer(0).node->Leave(), absl::OkStatus());
  leaving->WaitForNotification();
  EXPECT_EQ(peer(1).Counter(key).Tell(int64_t{1}), TellResult::kAccepted);
  told->Notify();

  int64_t total = 0;
  while (total != 2 && peer(0).system->dead_letters() + peer(1).system->dead_letters() == 0) {
    total = peer(1).Add(key, 0).value_or(-1);
  }
  EXPECT_EQ(total, 2);
}

TEST_F(NodeLeavingTest, ASecondLeaveWaitsForTheFirst) {
  StartCluster(2);
  Fill(peer(0), 200);

  size_t left_behind = 0;
  std::thread first([&] { EXPECT_EQ(peer(0).node->Leave(), absl::OkStatus()); });
  std::thread second([&] {
    EXPECT_EQ(peer(0).node->Leave(), absl::OkStatus());
    left_behind = peer(0).system->CountGrains();
  });
  first.join();
  second.join();

  EXPECT_EQ(left_behind, 0u);
}

TEST_F(NodeLeavingTest, CallsFailAfterTheNodeHasLeft) {
  StartCluster(2);
  ASSERT_EQ(peer(0).node->Leave(), absl::OkStatus());

  const Status refused = peer(0).Add("a", 1).status();

  EXPECT_TRUE(absl::IsUnavailable(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("node-0 has left its cluster"));
}

TEST_F(NodeLeavingTest, ASystemHasOnlyOneNodeAtATime) {
  StartCluster(1);
  NodeOptions options = OptionsFor(peer(0));
  options.node_id = "another";

  const Status second = Node::Start(*peer(0).system, options).status();

  EXPECT_TRUE(absl::IsFailedPrecondition(second)) << second;
  EXPECT_THAT(std::string(second.message()), HasSubstr("node node-0"));
  EXPECT_EQ(peer(0).Add("a", 1).value_or(-1), 1);
}

// A sender of tells does not notice that a node leaves, because the node forwards late ones.
TEST_F(NodeLeavingTest, TellsOfAnotherNodeArriveWhileTheirGrainsMove) {
  constexpr int kGrains = 20;
  std::atomic<int> entries{0};
  for (int i = 0; i < 3; ++i) {
    Peer& host = MakePeer();
    if (i < 2) {
      ASSERT_EQ(host.system->Host<Ledger>({}, &entries), absl::OkStatus());
    }
    ASSERT_EQ(Start(host), absl::OkStatus());
  }
  Peer& sender = peer(2);
  ASSERT_TRUE(sender.AwaitMembers(3));
  int sent = 0;
  const auto ask = [&] {
    EXPECT_TRUE(sender.system->Grain<LedgerApi>("pace").Ask(int64_t{1}, kPatience).ok());
    ++sent;
  };
  const auto send_round = [&] {
    for (int i = 0; i < kGrains; ++i) {
      const auto ledger = sender.system->Grain<LedgerApi>(std::to_string(i));
      EXPECT_EQ(ledger.Tell(int64_t{1}), TellResult::kAccepted);
    }
    sent += kGrains;
    ask();  // so that the stream does not grow faster than it is handled
  };
  send_round();

  std::atomic<bool> gone{false};
  std::thread leave([&] {
    EXPECT_EQ(peer(0).node->Leave(), absl::OkStatus());
    peer(0).node.reset();
    gone = true;
  });
  while (!gone) send_round();
  leave.join();
  send_round();

  const Time patience_ends = SystemClock().Now() + kPatience;
  while (entries < sent && SystemClock().Now() < patience_ends) ask();
  EXPECT_EQ(entries, sent);
}

TEST_F(NodeLeavingTest, AfterANodeHasLeftAnotherOneMayStartOnItsSystem) {
  StartCluster(2);
  ASSERT_EQ(peer(0).Add("a", 1).value_or(-1), 1);
  ASSERT_EQ(peer(0).node->Leave(), absl::OkStatus());
  const std::unique_ptr<Node> left = std::exchange(peer(0).node, nullptr);
  peer(0).id = "again";

  ASSERT_EQ(Start(peer(0)), absl::OkStatus());

  EXPECT_EQ(left->Leave(), absl::OkStatus());
  EXPECT_EQ(peer(0).Add("a", 1).value_or(-1), 2);
}

TEST_F(NodeLeavingTest, AnEvictedNodeMayBeReplacedOnItsSystem) {
  lease_ = LeaseTimes().DividedBy(10);
  StartCluster(2);
  ASSERT_EQ(peer(0).Add("a", 1).value_or(-1), 1);
  store_->CutOff("node-1", true);
  ASSERT_TRUE(peer(0).AwaitMembers(1));
  store_->CutOff("node-1", false);
  ASSERT_TRUE(peer(1).evicted->WaitForNotificationWithTimeout(absl::FromChrono(kPatience)));

  EXPECT_EQ(peer(1).node->Leave(), absl::OkStatus());
  std::unique_ptr<Node> evicted = std::exchange(peer(1).node, nullptr);
  peer(1).evicted = std::make_shared<absl::Notification>();
  ASSERT_EQ(Start(peer(1)), absl::OkStatus());
  evicted.reset();  // must not affect the new node

  EXPECT_EQ(peer(1).Add("a", 1).value_or(-1), 2);
}

TEST_F(NodeLeavingTest, OnEvictedMayCallLeaveStopTheSystemAndThrow) {
  lease_ = LeaseTimes().DividedBy(10);
  StartCluster(1);
  Peer& victim = MakePeer();
  Status left = absl::UnknownError("not called");
  ASSERT_EQ(victim.system->shutdown().On(ShutdownPhase::kBeforeActorsStop, "leave",
                                         [&] { return left = victim.node->Leave(); }),
            absl::OkStatus());
  NodeOptions options = OptionsFor(victim);
  options.on_store_left = [](const FormerStore&) { throw std::runtime_error("no disk"); };
  options.on_evicted = [&](const Status&) {
    EXPECT_EQ(victim.node->Leave(), absl::OkStatus());
    victim.system->Stop();
    victim.evicted->Notify();
    throw std::runtime_error("no pager");
  };
  victim.node = Node::Start(*victim.system, options).value();
  ASSERT_TRUE(peer(0).AwaitMembers(2));

  store_->CutOff("node-1", true);
  ASSERT_TRUE(peer(0).AwaitMembers(1));
  store_->CutOff("node-1", false);

  ASSERT_TRUE(victim.evicted->WaitForNotificationWithTimeout(absl::FromChrono(kPatience)));
  EXPECT_EQ(left, absl::OkStatus());
}

TEST_F(NodeLeavingTest, AViewObserverThatThrowsHidesNoViewFromTheNextOne) {
  StartCluster(1);
  const auto views = std::make_shared<ViewLog>();
  peer(0).node->ObserveViews([](const ViewInfo&) { throw std::runtime_error("no pager"); });
  peer(0).node->ObserveViews([views](const ViewInfo& view) { views->Add(view); });

  ASSERT_EQ(Start(MakePeer()), absl::OkStatus());

  EXPECT_TRUE(views->Await([](const ViewInfo& view) { return view.members.size() == 2; }));
}

TEST_F(NodeLeavingTest, AViewObserverMayCallLeave) {
  StartCluster(2);
  Peer& leaving = peer(1);
  const auto answer = std::make_shared<std::promise<Status>>();
  leaving.node->ObserveViews([&leaving, answer, asked = false](const ViewInfo&) mutable {
    if (!std::exchange(asked, true)) answer->set_value(leaving.node->Leave());
  });

  const Status left = answer->get_future().get();

  EXPECT_TRUE(absl::IsDeadlineExceeded(left)) << left;
  EXPECT_TRUE(peer(0).AwaitMembers(1));
  EXPECT_EQ(leaving.node->Leave(), absl::OkStatus());
}

TEST_F(NodeLeavingTest, AForkedChildMayDestroyItsCopyOfANode) {
  StartCluster(2);
  Peer& forked = peer(0);

  const pid_t child = fork();
  if (child == 0) {
    alarm(20);  // ends a child that hangs
    forked.node.reset();
    forked.system.reset();
    _exit(7);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);

  EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 7) << status;
  EXPECT_EQ(forked.node->Leave(), absl::OkStatus());
}

}  // namespace
}  // namespace quern::cluster
