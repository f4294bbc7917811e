// The examples of docs/use/history.md.

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"
#include "quern/projection.h"
#include "quern/quern.h"
#include "quern/query.h"
#include "quern/runtime/journal.h"
#include "quern/runtime/sqlite_state_store.h"

namespace history_example {

struct Deposit {
  int64_t cents = 0;
};
struct WalletApi : quern::Protocol<int64_t(Deposit)> {
  static constexpr std::string_view kKind = "wallet";
};

struct Deposited {
  int64_t cents = 0;
};
struct Balance {
  int64_t cents = 0;
  void Apply(const Deposited& event) { cents += event.cents; }
};
struct Wallet : quern::Grain<WalletApi> {
  quern::StatusOr<int64_t> On(const Deposit& m) {
    balance.Record(Deposited{m.cents});
    return balance.SaveThen(balance->cents);
  }
  quern::Journal<Balance, Deposited> balance{this};
};

TEST(HistoryExampleTest, AWalletIsProjectedAndFound) {
  const quern::TempFolder folder;
  const auto store = quern::SqliteStateStore::Open({.path = folder.path() + "/state.db"}).value();
  quern::System system({.name = "shop", .state_store = store.get()});
  ASSERT_TRUE(system.Host<Wallet>({.keep_events = true, .keep_json = true}).ok());
  const quern::Projection audit = quern::ProjectToSql<Deposited>(
      {.name = "audit",
       .kind = "wallet",
       .create = {"CREATE TABLE IF NOT EXISTS audit (wallet text, cents bigint)"},
       .reset = {"DELETE FROM audit"}},
      [](const quern::Recorded<Deposited>& recorded, quern::Sql& sql) {
        sql.Add("INSERT INTO audit VALUES ($1, $2)", recorded.key, recorded.event.cents);
      });
  ASSERT_TRUE(audit.Start(system).ok());
  ASSERT_TRUE(system.Grain<WalletApi>("alice").Ask(Deposit{700}, std::chrono::minutes(1)).ok());
  const std::string token;

  const auto page = quern::Query<WalletApi, Balance>(
      system, {.where = {{"cents", quern::Is::kAtLeast, 500}}, .order_by = "cents", .page = token});

  EXPECT_EQ(page.value().rows.at(0).key, "alice");
  EXPECT_TRUE(audit.AwaitCaughtUp(system, std::chrono::minutes(1)).ok());
}

}  // namespace history_example
