#include "../runtime/postgres/server.h"
#include "quern/quern.h"

namespace postgres_example {

quern::Status ServeAShop(const std::string& url) {
  auto store = quern::PostgresStateStore::Open({.url = url, .cluster = "shop"});
  if (!store.ok()) return store.status();
  quern::System system({.name = "shop", .state_store = store->get()});
  return absl::OkStatus();
}

TEST(PostgresExampleTest, ASystemStartsOnTheStore) {
  EXPECT_THAT(ServeAShop(quern::postgres::Server()->url()), quern::testing::IsOk());
}

}  // namespace postgres_example
