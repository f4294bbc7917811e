// A StateStore that keeps the state of grains in PostgreSQL, for any number of processes. A ClusterNode
// opens one if its option `state_store` is set (docs/operate/postgres.md).
//
//   auto store = quern::PostgresStateStore::Open({.url = url, .cluster = "shop"});
//   if (!store.ok()) return store.status();
//   quern::System system({.name = "shop", .state_store = store->get()});
//
// When a save returns OK, its commit is on disk, and on the synchronous standbys. Calls that wait at the
// same time share one statement and one commit; each is a compare-and-set of its own. A call that loses
// its connection is repeated until its timeout, so a short failover fails none. The store works behind
// PgBouncer in transaction mode.
//
// Thread-safe. Only Open(), ForEach(), OnRestored() and the destructor block. Callbacks are called on
// threads that the store owns: one per connection, and one for timeouts.

#ifndef QUERN_RUNTIME_POSTGRES_STATE_STORE_H_
#define QUERN_RUNTIME_POSTGRES_STATE_STORE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern {

// The largest state in PostgreSQL, with its marks, its JSON and the events of one save.
inline constexpr size_t kPostgresStateBytesMax = 64 * 1024 * 1024;
inline constexpr int kPostgresConnectionsMax = 64;

struct PostgresStateStoreOptions {
  // postgres://USER:PASSWORD@HOST:PORT/DATABASE, with libpq's parameters, variables and ~/.pgpass. The first host that accepts writes is used. Two more parameters replace the options of their names:
  // `schema` and `connections`. If a host is beyond loopback, the default of `sslmode` is `verify-full`.
  std::string url;
  // Separates the states of the clusters in one schema. That of a datacenter is "CLUSTER.DATACENTER".
  std::string cluster = "default";
  std::string schema = "quern";
  int connections = 2;  // at most; each is opened when it is needed, and ForEach() opens one more
  bool creates_tables = true;
  Duration timeout = std::chrono::seconds(10);  // for how long Open() waits for the server
  Logger* logger = &NullLogger();
  bool only_reads = false;  // Open() then demands only the right SELECT, as for a backup
  // Refuse a server with fsync off, and one that has standbys of which none is synchronous. Open() fails there,
  // and calls fail with UNAVAILABLE while a later connection finds that. A ClusterNode sets both.
  bool demands_fsync = false;
  bool demands_synchronous_standby = false;
};

class PostgresStateStore : public StateStore, public StateCatalog, public internal::RestoreTarget {
 public:
  // Connects, and creates or migrates the tables. Blocks the thread. No message has the password.
  //   INVALID_ARGUMENT     The URL or another option is malformed.
  //   UNAVAILABLE          No server that accepts writes has let this user in before the timeout.
  //   NOT_FOUND            Some tables are missing, and `creates_tables` is false.
  //   PERMISSION_DENIED    The user may not create or use them. The message has the SQL for an administrator.
  //   FAILED_PRECONDITION  A newer version of Quern has made them, the database is not in UTF-8, or the
  //                        server lacks what the options demand.
  //   RESOURCE_EXHAUSTED   No thread is left.
  static StatusOr<std::unique_ptr<PostgresStateStore>> Open(PostgresStateStoreOptions options);

  // Waits for the statements in progress. Other calls are answered with CANCELLED. Does nothing in a
  // forked child, because the connections belong to the parent.
  ~PostgresStateStore() override;
  PostgresStateStore(const PostgresStateStore&) = delete;
  PostgresStateStore& operator=(const PostgresStateStore&) = delete;

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override;
  // Also answers with this code, before it returns:
  //   INVALID_ARGUMENT  The state is larger than kPostgresStateBytesMax.
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override;
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override;
  void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) override;
  void Retire(const StateClaim& claim) override;
  StatusOr<std::string> CommitScopeOf(const StateClaim& claim) override;
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override;
  uint64_t refused_writes() const override;
  // Replays, projections and queries each open one more connection, with a thread, at their first use.
  HistoryStore* history() override;
  internal::RowStore* row_store() override;

  StateStore& store() override { return *this; }
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override;
  // Shows the states of one moment, and holds a few MiB of them at a time, or one larger state.
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override;

  // Notes that an import has filled the store, so that a cluster accepts it in place of its former one.
  Status OnRestored(Duration timeout) override;

  // Returns false if the server had `fsync = off` at the start, so that a power failure can lose saves.
  bool syncs() const;

  // Returns the database, hosts and schema, without secrets.
  const std::string& name() const;

 private:
  class Impl;

  explicit PostgresStateStore(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
  const int process_;  // the process that opened the store
};

}  // namespace quern

#endif  // QUERN_RUNTIME_POSTGRES_STATE_STORE_H_
