// Transactions and workflows on each real store. "Nats" is the server of all other tests, and "CurrentNats" that of
// CurrentNatsServer(). With one before 2.12, only the refusal is tested.

#include <atomic>
#include <sstream>
#include <thread>

#include "../../../cluster/current_nats_server.h"
#include "../../../cluster/etcd/etcd_test_cluster.h"
#include "../../../runtime/postgres/server.h"
#include "payout.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/state_transfer.h"

namespace quern::bank_test::stores {

using postgres::Begin;
using postgres::Code;
using postgres::kPatience;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

constexpr int kAccounts = 6;

int64_t SumOf(System& system) {
  Move audit;
  for (int i = 0; i < kAccounts; ++i) audit.legs.push_back({std::to_string(i)});
  int64_t sum = 0;
  const Sights sights = Transfer(system, audit, kPatience).value();
  for (const Seen& seen : sights) sum += seen.cents;
  return sum;
}

// Calls `meanwhile` while threads transfer money, and once afterwards.
void UnderLoad(System& system, const std::function<void()>& meanwhile) {
  std::atomic<int> running = kAccounts;
  std::vector<std::jthread> threads(kAccounts);
  for (int from = 0; from < kAccounts; ++from) {
    threads[from] = std::jthread([&, from] {
      for (int i = 0; i < 20; ++i) {
        const Move move{
            {{std::to_string(from), -from}, {std::to_string((from + i) % kAccounts), from}}, i};
        EXPECT_THAT(Transfer(system, move, kPatience), IsOk());
      }
      --running;
    });
  }
  while (running != 0) meanwhile();
  meanwhile();
}

class TransactionStoreTest : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    options_.kinds = {
        KindOf<Account>({.transactional = true}), SchedulesKind(),
        WorkflowKind<Payout>({}, [](int64_t, const std::string&) { return Status(); })};
    options_.log = LogLevel::kError;
    options_.read_environment = false;
    options_.allow_old_nats_server = true;
    if (GetParam() == "Sqlite") options_.data = folder_.path();
    if (GetParam() == "Postgres") options_.state_store = postgres_.emplace()->url();
    if (GetParam() == "Etcd") options_.control_plane = etcd_.emplace().url();
    if (GetParam().ends_with("Nats")) {
      const std::string program = GetParam() == "Nats" ? "" : cluster::CurrentNatsServer();
      if (GetParam() != "Nats" && program.empty()) GTEST_SKIP() << "CURRENT_NATS_SERVER is not set";
      nats_ =
          cluster::NatsServer::Start({.data_folder = folder_.path(), .program = program}).value();
      options_.control_plane = nats_->url();
    }
    Restart();
    const Status able =
        Transfer(node_->system(), {{{"first", 1}, {"second", -1}}}, kPatience).status();
    if (able.ok()) return;
    ASSERT_THAT(able, StatusIs(Code::kFailedPrecondition, ::testing::HasSubstr("2.15.2")));
    GTEST_SKIP() << able;
  }

  void Restart() {
    node_.reset();
    node_ = ClusterNode::Start(options_).value();
  }

  TempFolder folder_;
  std::optional<postgres::Server> postgres_;
  std::optional<cluster::EtcdTestCluster> etcd_;
  std::unique_ptr<cluster::NatsServer> nats_;
  ClusterNodeOptions options_{.cluster = "bank"};
  std::unique_ptr<ClusterNode> node_;
};
INSTANTIATE_TEST_SUITE_P(Stores, TransactionStoreTest,
                         ::testing::Values("Sqlite", "Postgres", "Etcd", "Nats", "CurrentNats"),
                         [](const auto& on) { return on.param; });

TEST_P(TransactionStoreTest, TheSumHoldsUnderLoadAndAWorkflowOutlivesItsNode) {
  UnderLoad(node_->system(), [&] { EXPECT_EQ(SumOf(node_->system()), kAccounts * kFirstCents); });
  ASSERT_THAT(node_->Grain<PayoutApi>("7").Ask(Move{{{"0", 5}}, 7}, kPatience), IsOk());

  Restart();

  EXPECT_THAT(node_->Grain<PayoutApi>("7").Ask(AwaitResult{}, kPatience), IsOkAndHolds(7));
  EXPECT_EQ(SumOf(node_->system()), kAccounts * kFirstCents + 5);
}

TEST_P(TransactionStoreTest, TheLargestTransactionCommits) {
  Move move;
  while (move.legs.size() < kTransactionGrainsMax)
    move.legs.push_back({std::to_string(move.legs.size()), 1});

  EXPECT_THAT(Transfer(node_->system(), move, kPatience), IsOk());
  move.legs.push_back({"more", 1});
  EXPECT_THAT(Transfer(node_->system(), move), StatusIs(Code::kInvalidArgument));
}

TEST_P(TransactionStoreTest, AStaleRecordRefusesItsWholeGroupAndNoNeighbour) {
  constexpr int kGroups = 30;
  StateStore& store = internal::StateStoreOf(node_->system());
  const auto is_stale = [](int group) { return group % 7 == 3; };
  std::vector<std::vector<StateWrite>> groups(kGroups);
  for (int i = 0; i < 3 * kGroups; ++i) {
    groups[i / 3].push_back(
        {postgres::Claim(store, std::to_string(i)).claim, {.data = "new", .marks = {}}});
    if (is_stale(i / 3) && i % 3 == i / 3 % 3) postgres::Claim(store, std::to_string(i), 2);
  }

  std::vector<std::future<StatusOr<std::vector<StateClaim>>>> commits(kGroups);
  for (int i = 0; i < kGroups; ++i)
    commits[i] = Begin<std::vector<StateClaim>>(
        [&](auto done) { store.SaveAll(groups[i], kPatience, done); });

  for (int i = 0; i < kGroups; ++i)
    EXPECT_THAT(commits[i].get(), StatusIs(is_stale(i) ? Code::kAborted : Code::kOk)) << i;
  for (int i = 0; i < 3 * kGroups; ++i)
    EXPECT_EQ(postgres::Claim(store, std::to_string(i), 3).snapshot.data,
              is_stale(i / 3) ? "" : "new")
        << i;
}

void ExpectConsistentBackups(StateCatalog& catalog) {
  System system({.name = "bank", .workers = 2, .state_store = &catalog.store()});
  ASSERT_THAT(system.Host<Account>({.transactional = true}), IsOk());
  UnderLoad(system, [&] {
    std::stringstream backup;
    MemoryStateCatalog copy;
    // The first export may come before the first save.
    ASSERT_THAT(ExportStates(catalog, backup, {.allow_empty = true}), IsOk());
    ASSERT_THAT(ImportStates(backup, copy), IsOk());
    System restored({.name = "bank", .workers = 1, .state_store = &copy.store()});
    ASSERT_THAT(restored.Host<Account>({.transactional = true}), IsOk());
    EXPECT_EQ(SumOf(restored), kAccounts * kFirstCents);
  });
}

TEST(TransactionBackupTest, ABackupUnderLoadRestoresTheSameSum) {
  postgres::Server server;

  ExpectConsistentBackups(*server.Open());
  ExpectConsistentBackups(*SqliteStateStore::Open({.path = server.folder() + "/state.db"}).value());
}

}  // namespace quern::bank_test::stores
