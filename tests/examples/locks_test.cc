// The examples of locks.h, fence_gate.h, election.h and quorum.h, and of docs/use/locks.md.

#include "quern/locks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "quern/cluster_node.h"
#include "quern/election.h"
#include "quern/gossip/gossip.h"
#include "quern/quorum.h"

namespace locks_example {
namespace {

using namespace std::chrono_literals;

struct Book {
  quern::FenceGate gate;  // saved together with the data
  int64_t balance = 0;
};
quern::Status Post(Book& book, int64_t amount, quern::FencingToken token) {
  if (quern::Status admitted = book.gate.Admit(token); !admitted.ok()) return admitted;
  book.balance += amount;
  return absl::OkStatus();
}

using Invoice = int64_t;

class LocksExampleTest : public ::testing::Test {
 protected:
  void Store(Invoice invoice, quern::FencingToken token) {
    EXPECT_EQ(Post(book_, invoice, token), absl::OkStatus());
  }

  quern::Status Bill(quern::System& system, const std::vector<Invoice>& invoices) {
    quern::ClusterLock lock(system, "billing");
    quern::StatusOr<quern::LockGuard> guard = lock.Acquire({.timeout = 30s});
    if (!guard.ok()) return guard.status();
    for (const Invoice& invoice : invoices) {
      if (!guard->held()) return guard->status();
      Store(invoice, guard->token());  // the store checks the token: fence_gate.h
    }
    return guard->Release();
  }

  const std::unique_ptr<quern::ClusterNode> node_ =
      quern::ClusterNode::Start({.cluster = "locks", .log = quern::LogLevel::kError}).value();
  Book book_;
};

TEST_F(LocksExampleTest, EachGrantPassesTheGateAndAnOldTokenDoesNot) {
  ASSERT_EQ(Bill(node_->system(), {1, 2}), absl::OkStatus());
  const quern::FencingToken old = book_.gate.highest;
  ASSERT_EQ(Bill(node_->system(), {4}), absl::OkStatus());

  EXPECT_TRUE(absl::IsAborted(Post(book_, 8, old)));
  EXPECT_EQ(book_.balance, 7);
}

TEST_F(LocksExampleTest, TheGlobalScopeWorksInOneProcess) {
  quern::System& system = node_->system();

  quern::ClusterLock lock(system, "billing", quern::LockScope::kGlobal);
  quern::Election election(system, "compactor", quern::LockScope::kGlobal);
  quern::ClusterSemaphore pool(system, "licenses", 10, quern::LockScope::kGlobal);

  EXPECT_TRUE(lock.Acquire().ok() && election.Campaign().ok() && pool.Acquire().ok());
}

struct Stand {};
struct Compactor : quern::Actor<quern::Protocol<void(Stand)>> {
  explicit Compactor(quern::Status* out) : result(out) {}
  static void Compact(quern::FencingToken /*token*/) {}

  void On(const Stand&, quern::Context& context) const {
    quern::System& system = context.system();
    quern::Election election(system, "compactor");
    quern::Status ended = election.KeepLeading([](const quern::LockGuard& term) {
      while (term.HoldFor(10s).ok()) Compact(term.token());
    });
    *result = ended;
  }

  quern::Status* result;
};

TEST_F(LocksExampleTest, ALeaderWorksUntilItsActorStops) {
  quern::Status ended;
  const auto compactor = node_->Spawn<Compactor>("compactor", &ended).value();
  compactor.Tell(Stand{});

  ASSERT_TRUE(quern::Election(node_->system(), "compactor").Observe().Next(30s).ok());
  ASSERT_EQ(compactor.StopAndWait(30s), absl::OkStatus());

  EXPECT_TRUE(absl::IsCancelled(ended)) << ended;
}

quern::Status NeedQuorum(quern::System& system) {
  // ClusterNodeOptions::expected_members is 5, so 3 nodes are a quorum.
  quern::Status enough = quern::WaitForQuorum(system, 30s);
  if (!quern::HasQuorum(system)) return absl::UnavailableError("too few nodes");
  return enough;
}

TEST_F(LocksExampleTest, ThreeOfFiveNodesAreAQuorum) {
  std::vector<std::unique_ptr<quern::ClusterNode>> nodes(3);
  for (auto& node : nodes) {
    node = quern::ClusterNode::Start(
               {.cluster = "five", .log = quern::LogLevel::kError, .expected_members = 5})
               .value();
  }

  EXPECT_EQ(NeedQuorum(nodes[0]->system()), absl::OkStatus());
  EXPECT_EQ(nodes[0]->gossip()->quorum_size(), 3u);
}

}  // namespace
}  // namespace locks_example
