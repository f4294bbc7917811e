// A node refuses while a loss is being noted or is not accepted, and while a check cannot run.

#include <atomic>
#include <future>

#include "../../service/durable/history/stores.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster_node.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/memory_state_store.h"

namespace quern::history_test::loss_gates {

struct CountApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "count";
};
struct Counter : Grain<CountApi> {
  StatusOr<int64_t> On(const int64_t& n) {
    return n == 0 ? *sum : sum.Update([n](int64_t& value) { return value += n; });
  }
  State<int64_t> sum{this};
};

// A shared store that can lose the records of the audit, and then takes no new ones.
struct AmnesicStore : MemoryStateStore {
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    const bool is_gone = has_lost && id.kind == internal::kStoreKind && id.key[0] == '\x7f';
    MemoryStateStore::Claim({is_gone ? "gone" : id.kind, id.key}, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (has_lost && claim.id.kind == internal::kStoreKind && claim.id.key.starts_with("\x7fpulse"))
      return done(absl::AbortedError("no such record"));
    if (claim.id.kind != "gone")
      return MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
    if (claim.id.key.ends_with("identity") && !has_note.exchange(true)) got_note.set_value();
    done(absl::UnavailableError("it is read-only"));
  }
  bool seen_by_other_processes() const override { return true; }

  std::atomic<bool> has_lost = false;
  std::atomic<bool> has_note = false;
  std::promise<void> got_note;
};

class LossGatesTest : public ::testing::Test {
 protected:
  LossGatesTest() {
    options_.cluster = "shop";
    options_.lease = 4s;
    options_.log = LogLevel::kError;
  }

  ClusterNodeOptions options_;
};

TEST_F(LossGatesTest, ANodeRefusesAlthoughItsStoreTakesNoNoteOfTheLoss) {
  AmnesicStore store;
  options_.system.state_store = &store;
  options_.kinds = {KindOf<Counter>()};
  const auto node = ClusterNode::Start(options_).value();
  const auto counter = node->Grain<CountApi>("a");
  for (const int sum : {1, 2}) ASSERT_THAT(counter.Ask(int64_t{1}, kPatience), IsOkAndHolds(sum));

  store.has_lost = true;
  store.got_note.get_future().wait();

  EXPECT_THAT(counter.Ask(int64_t{0}, kPatience),
              StatusIs(Code::kDataLoss, HasSubstr("quern accept-loss")));
}

TEST_F(LossGatesTest, AProjectionWaitsUntilTheLossIsAccepted) {
  postgres::Server server;
  options_.state_store = server->url();
  options_.kinds = {KindOf<Account>({.keep_events = true})};
  const auto node = ClusterNode::Start(options_).value();
  System& system = node->system();
  const auto guard = system.Service<cluster::internal::StoreGuards>().All().front();
  ASSERT_THAT(node->Grain<AccountApi>("a").Ask(Pay{{1, 2}}, kPatience), IsOk());
  ASSERT_EQ(
      server.Sql("DELETE FROM quern.grain_state WHERE kind = 'quern.store' AND key <> 'user'"), "");
  std::promise<Status> verdict;
  guard->Verify(kPatience, [&](Status found) { verdict.set_value(std::move(found)); });
  ASSERT_THAT(verdict.get_future().get(), StatusIs(Code::kDataLoss));

  const Projection table = ToTable();
  ASSERT_THAT(table(system), IsOk());

  EXPECT_FALSE(table.AwaitCaughtUp(system, 1s).ok());
  EXPECT_THAT(table.Progress(system), StatusIs(Code::kDataLoss));
  ASSERT_THAT(Begin<std::string>([&](auto done) { guard->AcceptLoss(kPatience, done); }).get(),
              IsOk());
  ASSERT_THAT(table.AwaitCaughtUp(system, kPatience), IsOk());
  EXPECT_THAT(table.Progress(system).value().front().offset, 2);
}

}  // namespace quern::history_test::loss_gates
