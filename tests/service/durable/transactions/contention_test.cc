// Transactions that wait for one grain, and those that carry much.

#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/transaction.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace quern::contention {

using namespace std::chrono_literals;
using testing::IsOk, testing::IsOkAndHolds;

struct Append {
  std::string text;
};
struct Read {};
struct PageApi : Protocol<int64_t(Append), std::string(Read)> {
  static constexpr std::string_view kKind = "page";
};
struct Text {
  std::string all;
};
struct Page : Grain<PageApi> {
  Status OnActivate() override { return key() == "slow" ? SleepFor(3s) : absl::OkStatus(); }
  StatusOr<int64_t> On(const Append& m) {
    return text.Update([&](Text& t) { return std::ssize(t.all += m.text); });
  }
  std::string On(const Read&) { return text->all.substr(0, 1000); }
  State<Text> text{this};
};

struct Tally {
  std::map<char, int> committed;  // by the first letter of the customer's key
  int late_refusals = 0;
  bool ends = false;
};

struct Buy {
  std::string key;
  Duration timeout;
  Duration work = 10ms;
  bool repeats = true;
};
struct Customer : Actor<Protocol<void(Buy)>> {
  explicit Customer(Tally* tally_in) : tally(*tally_in) {}
  void On(const Buy& m, Context& context) {
    const auto own = context.Grain<PageApi>(m.key);
    const auto market = context.Grain<PageApi>("market");
    if (!m.repeats) market.Tell(Append{"<" + m.key});
    const Time began = context.system().clock().Now();
    const auto buy = [&](Transaction& tx) {
      (void)context.Sleep(m.work);
      return tx.Ask(market, Append{m.repeats ? "" : m.key + ">"}).status();
    };
    const Status bought = Transact({own, market}, buy, {.timeout = m.timeout});
    if (bought.ok()) ++tally.committed[m.key[0]];
    if (!bought.ok() && context.system().clock().Now() - began > m.timeout / 2)
      ++tally.late_refusals;
    if (m.repeats && !tally.ends)
      After(1ms * static_cast<int>(1 + context.random().Below(2000)), m);
  }
  Tally& tally;
};

class HotTransactionsTest : public ::testing::Test {
 protected:
  HotTransactionsTest() { EXPECT_THAT(system_.Host<Page>({.transactional = true}), IsOk()); }

  void Start(const Buy& buy) { system_.Spawn<Customer>(buy.key, &tally_).value().Tell(buy); }
  // Lets the customers repeat for 10 s after a warm-up. The market has time for 1,000.
  Tally Run(int customers, Duration timeout) {
    for (int i = 0; i < customers; ++i)
      Start({(i % 2 == 0 ? "a" : "z") + std::to_string(i), timeout});
    system_.RunFor(2 * timeout);
    tally_ = {};
    system_.RunFor(10s);
    Tally counted = tally_;
    tally_.ends = true;
    system_.RunFor(timeout + 2s);
    return counted;
  }

  Tally tally_;
  testing::StepSystem system_;
};

TEST_F(HotTransactionsTest, TheOrderOfKeysDoesNotDecideWhoCommits) {
  Tally tally = Run(300, 5s);

  EXPECT_NEAR(tally.committed['a'], 500, 75);
  EXPECT_NEAR(tally.committed['z'], 500, 75);
  EXPECT_EQ(tally.late_refusals, 0);
}

TEST_F(HotTransactionsTest, TenTimesItsCapacityLeavesMostOfItUsefulAndTheRestIsRefusedEarly) {
  Tally tally = Run(1000, 1s);

  EXPECT_GT(tally.committed['a'], 400);
  EXPECT_GT(tally.committed['z'], 400);
  EXPECT_EQ(tally.late_refusals, 0);
}

TEST_F(HotTransactionsTest, OneThatBeginsAgainKeepsItsPlaceBehindItsOwnTell) {
  for (const char* key : {"x", "a", "y", "b", "z"}) {
    Start({.key = key, .timeout = 30s, .work = 2s, .repeats = false});
    system_.RunFor(1ms);
  }

  system_.RunFor(30s);

  const std::string text = system_.Grain<PageApi>("market").Ask(Read{}).value();
  EXPECT_THAT(text, ::testing::MatchesRegex(".*x>.*a>.*y>.*b>.*z>"));
  for (const std::string key : {"a", "b"})
    EXPECT_LT(text.find("<" + key), text.find(key + ">")) << text;
}

TEST(SlowTransactionTest, ALaterGrainMayActivateForLongerThanThePatienceOfALock) {
  testing::TestCluster cluster({.nodes = 2, .kinds = {KindOf<Page>({.transactional = true})}});
  const auto quick = cluster.system(0).Grain<PageApi>("quick");
  const auto slow = cluster.system(0).Grain<PageApi>("slow");

  const auto append = [&](Transaction& tx) { return tx.Ask(slow, Append{"x"}).status(); };

  EXPECT_THAT(Transact({quick, slow}, append, {.timeout = 30s}), IsOk());
}

TEST(LargeTransactionTest, AStateAboveTheLimitOfAMessageCommitsFromEachNode) {
  testing::TestCluster cluster({.nodes = 2, .kinds = {KindOf<Page>({.transactional = true})}});
  constexpr int64_t kMib = 1 << 20;
  for (int i = 0; i < 5; ++i)
    ASSERT_THAT(cluster.system(0).Grain<PageApi>("big").Ask(Append{std::string(kMib, 'x')}),
                IsOk());

  for (const int node : {0, 1}) {
    const auto big = cluster.system(node).Grain<PageApi>("big");
    EXPECT_THAT(Transact({big}, [&](Transaction& tx) { return tx.Ask(big, Append{"y"}).status(); }),
                IsOk());
  }
  cluster.Crash(0);
  cluster.Crash(1);
  cluster.Restart(0);
  cluster.RunFor(3min);

  EXPECT_THAT(cluster.system(0).Grain<PageApi>("big").Ask(Append{}), IsOkAndHolds(5 * kMib + 2));
}

}  // namespace quern::contention
