// The checkout as one transaction of five prepared statements, without an application server.

#include <vector>

#include "must.h"
#include "purchase.h"
#include "timed_run.h"

namespace quern::bench {
namespace {

void CreateTables(SqlSession& sql, int products) {
  sql.Run("BEGIN", {});
  sql.Run("CREATE TABLE product (id integer PRIMARY KEY, available bigint)", {});
  sql.Run("CREATE TABLE wallet (id integer PRIMARY KEY, cents bigint)", {});
  sql.Run(
      "CREATE TABLE orders (id integer PRIMARY KEY, wallet int, a int, b int, placed timestamptz)",
      {});
  sql.Run("CREATE TABLE entry (id integer PRIMARY KEY, wallet int, cents bigint)", {});
  for (int i = 0; i < products; ++i)
    sql.Run("INSERT INTO product VALUES ($1, $2)", {i, kFirstPieces});
  for (int i = 0; i < kWallets; ++i)
    sql.Run("INSERT INTO wallet VALUES ($1, $2)", {i, kFirstCents});
  sql.Run("COMMIT", {});
}

void Buy(SqlSession& sql, int64_t id, const Purchase& purchase) {
  sql.Run("BEGIN", {});
  sql.Run("INSERT INTO orders VALUES ($1, $2, $3, $4, CURRENT_TIMESTAMP)",
          {id, purchase.wallet, purchase.low, purchase.high});
  for (const int product : {purchase.low, purchase.high}) {
    sql.Run("UPDATE product SET available = available - 1 WHERE id = $1 AND available > 0",
            {product});
  }
  sql.Run("UPDATE wallet SET cents = cents - 2 WHERE id = $1 AND cents >= 2", {purchase.wallet});
  sql.Run("INSERT INTO entry VALUES ($1, $2, 2)", {id, purchase.wallet});
  sql.Run("COMMIT", {});
}

}  // namespace

void CheckoutInSql(const Trial& trial) {
  std::vector<std::unique_ptr<SqlSession>> sessions;
  while (std::ssize(sessions) < trial.database->writers())
    sessions.push_back(trial.database->Connect());
  SqlSession& sql = *sessions.front();
  CreateTables(sql, trial.size);

  TimedRun run(trial);
  InThreads(trial.database->writers(), [&](int caller) {
    std::mt19937 random(caller);
    run.Repeat([&](int64_t id) { Buy(*sessions[caller], id, DrawPurchase(random, trial.size)); });
  });
  run.Print(Duration::zero());

  MustBalance("the stock", sql.Run("SELECT sum(available) FROM product", {}),
              trial.size * kFirstPieces - 2 * run.count());
  MustBalance("the money", sql.Run("SELECT sum(cents) FROM wallet", {}),
              kWallets * kFirstCents - 2 * run.count());
  MustBalance("the number of entries", sql.Run("SELECT count(*) FROM entry", {}), run.count());
}

}  // namespace quern::bench
