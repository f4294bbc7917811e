// Transactions, plain calls and workflows under random faults, in one cluster or two datacenters, on the control
// plane or a database. QUERN_SIM_SEEDS sets the number of seeds, and QUERN_SIM_FIRST the first one.

#include <cstdlib>

#include <gmock/gmock.h>

#include "../../../runtime/test_size.h"
#include "payout.h"
#include "quern/testing/test_cluster.h"
#include "serial_order.h"

namespace quern::bank_test::storm {

constexpr int kNodes = 4;
constexpr uint64_t kAccounts = 8;

struct Journal {
  BankHistory history;
  int64_t ticks = 0;
  bool is_over = false;
  int64_t payouts_begun = 0;
  std::set<int64_t> payouts;  // acknowledged
  std::map<int64_t, std::set<std::string>> keys;
};

struct Customer : Actor<Protocol<void(int)>> {
  explicit Customer(Journal* shared) : journal(*shared) { After(1ms, 0); }

  void On(const int&, Context& context) {
    if (journal.is_over) return;
    context.random().Below(12) == 0 ? StartPayout(context) : Operate(context);
    After(1ms * context.random().Below(400), 0);
  }

  void StartPayout(Context& context) {
    const int64_t number = ++journal.payouts_begun;
    const std::string key = std::to_string(number);
    if (context.Grain<PayoutApi>(key).Ask(Move{{{"paid-" + key, 1}}, number}, 2s).ok())
      journal.payouts.insert(number);
  }

  void Operate(Context& context) {
    constexpr int64_t kCents[] = {0, 0, 0, 5, -5, 7, -1000};
    Random& random = context.random();
    std::vector<Operation>& all = journal.history.operations;
    Move move{.writer = std::ssize(all) + 1};
    const uint64_t first = random.Below(kAccounts);
    for (uint64_t legs = 1 + random.Below(3); legs > 0; --legs)
      move.legs.push_back(
          {std::to_string((first + legs) % kAccounts), kCents[random.Below(std::size(kCents))]});
    all.push_back({move, ++journal.ticks});
    bool is_transaction = false;
    StatusOr<Sights> result;
    if (move.legs.size() == 1) {
      const auto seen = context.Grain<AccountApi>(move.legs[0].account)
                            .Ask(Book{move.legs[0].cents, move.writer}, 2s);
      result = seen.ok() ? StatusOr<Sights>(Sights{*seen}) : seen.status();
    } else if (random.Below(3) == 0) {
      result = context.Grain<TellerApi>(std::to_string(first)).Ask(move, 2s);
    } else {
      is_transaction = true;
      result = Transfer(context.system(), move, 2s);
    }
    const Status& status = result.status();
    EXPECT_FALSE(absl::IsFailedPrecondition(status)) << status;
    if (is_transaction
            ? absl::IsDeadlineExceeded(status)
            : !status.ok() && !absl::IsUnavailable(status) && !absl::IsOutOfRange(status))
      return;
    all[move.writer - 1].ended = ++journal.ticks;
    all[move.writer - 1].sights = result.value_or(Sights());
  }

  Journal& journal;
};

class Storm {
 public:
  explicit Storm(uint64_t seed) : seed_(seed), cluster_(Options()) {
    for (int node = 0; node < kNodes; ++node) Equip(node);
  }

  void Rage() {
    for (int i = 0; i < 8; ++i) {
      cluster_.RunFor(1ms * random_->Below(3000));
      const int node = static_cast<int>(random_->Below(kNodes));
      random_->Below(3) == 0 ? Mend() : Inject(node);
    }
    journal_.is_over = true;
    Mend();
    const auto is_booked = [&](int64_t number) {
      const auto payee = cluster_.system(0).Grain<AccountApi>("paid-" + std::to_string(number));
      return !payee.Ask(Dump{}).value_or(Ledger()).writers.empty();
    };
    for (int round = 0; round < 12; ++round) {
      cluster_.RunFor(8s);
      if (cluster_.Settle().ok() && std::ranges::all_of(journal_.payouts, is_booked)) break;
    }
  }

  // Nothing calls the workflows, so they must have finished by themselves.
  const Journal& Check() {
    const auto dump = [&](const std::string& key) {
      return cluster_.system(0).Grain<AccountApi>(key).Ask(Dump{}).value();
    };
    for (uint64_t i = 0; i < kAccounts; ++i)
      journal_.history.ledgers[std::to_string(i)] = dump(std::to_string(i));
    EXPECT_EQ(SerialOrder::Check(journal_.history), "");
    for (const int64_t number : journal_.payouts) {
      EXPECT_EQ(dump("paid-" + std::to_string(number)).writers, std::vector{number})
          << cluster_.system(0)
                 .Grain<PayoutApi>(std::to_string(number))
                 .Ask(AwaitResult{})
                 .status();
      EXPECT_EQ(journal_.keys[number].size(), 1U) << number;
    }
    return journal_;
  }

 private:
  bool has_datacenters() const { return seed_ % 4 >= 2; }

  testing::TestClusterOptions Options() {
    const Payout::Provider provider = [this](int64_t payment, const std::string& key) {
      return journal_.keys[payment].insert(key).second ? absl::UnavailableError("busy") : Status();
    };
    const auto configure = [this](int, ClusterNodeOptions& node) {
      node.lease = 2s;
      node.log = std::getenv("QUERN_SIM_LOG") != nullptr ? LogLevel::kDebug : LogLevel::kOff;
      if (seed_ % 2 == 1)
        (has_datacenters() ? node.global_state_store : node.state_store) = "postgres://";
      if (has_datacenters())
        node.home = [](const GrainId& id) { return id.key.back() % 2 == 0 ? "eu" : "us"; };
    };
    return {.seed = seed_,
            .nodes = has_datacenters() ? kNodes / 2 : kNodes,
            .kinds = {KindOf<Account>(
                          {.placement = {.scope = GrainScope::kGlobal}, .transactional = true}),
                      KindOf<Teller>({.placement = {.scope = GrainScope::kGlobal}}),
                      WorkflowKind<Payout>({}, provider), SchedulesKind()},
            .configure = configure,
            .datacenters = has_datacenters() ? std::vector<std::string>{"eu", "us"}
                                             : std::vector<std::string>(),
            .round_trip = 20ms,
            .global_round_trip = 10ms,
            .node_round_trip = 10ms};
  }

  void Equip(int node) {
    for (const char* name : {"first", "second"})
      ASSERT_TRUE(cluster_.system(node).Spawn<Customer>(name, &journal_).ok());
  }

  void SetFaults(int node, double share) {
    (has_datacenters() ? cluster_.global_store() : cluster_.store())
        .SetFaultShares(testing::TestCluster::NameOf(node), {share, share, share, share});
  }

  void Inject(int node) {
    switch (random_->Below(has_datacenters() ? 8 : 6)) {
      case 0:
        return cluster_.Crash(node);
      case 1:
        return cluster_.Pause(node);
      case 2:
        return cluster_.Isolate(node);
      case 3:
        return cluster_.Partition({node});
      case 4:
        return cluster_.Stop(node).IgnoreError();
      case 5:
        return SetFaults(node, 0.05);
      case 6:
        return cluster_.CrashDatacenter(cluster_.DatacenterOf(node));
      default:
        return cluster_.IsolateDatacenter(cluster_.DatacenterOf(node));
    }
  }

  void Mend() {
    cluster_.Heal();
    for (int node = 0; node < kNodes; ++node) {
      SetFaults(node, 0);
      cluster_.Resume(node);
      if (cluster_.IsRunning(node)) continue;
      cluster_.Restart(node);
      Equip(node);
    }
  }

  const uint64_t seed_;
  const std::unique_ptr<Random> random_ = SeededRandom(seed_);
  Journal journal_;
  testing::TestCluster cluster_;
};

uint64_t Setting(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

TEST(TransactionStormTest, HistoriesAreStrictlySerializableAndWorkflowsFinish) {
  const uint64_t first = Setting("QUERN_SIM_FIRST", 1);
  const uint64_t seeds = Setting("QUERN_SIM_SEEDS", Rounds(24, 3));
  size_t committed = 0;
  size_t payouts = 0;

  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    Storm storm(seed);
    storm.Rage();
    const Journal& journal = storm.Check();
    committed += std::ranges::count_if(journal.history.operations,
                                       [](const Operation& one) { return one.sights.size() > 1; });
    payouts += journal.payouts.size();
  }

  EXPECT_GT(committed, 10 * seeds);
  EXPECT_GT(payouts, seeds);
}

// With this seed a node is evicted and joins again within the time of one lock.
TEST(TransactionStormTest, ALockDoesNotKeepAnEvictedActivation) {
  Storm storm(405);

  storm.Rage();

  storm.Check();
}

TEST(TransactionStormTest, TheCheckFindsTornCommitsStaleReadsAndHalfATransfer) {
  using ::testing::HasSubstr;
  const Operation transfer{{{{"a", -1}, {"b", 1}}, 1}, 1, 3, {{}, {}}};
  const auto with_audit = [&](int64_t began, const Sights& sights) {
    return SerialOrder::Check({{transfer, {{{{"a"}, {"b"}}, 2}, began, 9, sights}},
                               {{"a", {99, {1}}}, {"b", {101, {1}}}}});
  };

  EXPECT_EQ(with_audit(2, {{}, {}}), "");
  EXPECT_THAT(with_audit(4, {{}, {}}), HasSubstr("after its end"));
  EXPECT_THAT(with_audit(2, {{99, 1, 1}, {}}), HasSubstr("cycle"));
  EXPECT_THAT(SerialOrder::Check({{transfer}, {{"a", {99, {1}}}}}), HasSubstr("in part"));
}

}  // namespace quern::bank_test::storm
