// A new SQLite file or PostgreSQL server that syncs each commit. The database itself counts what is
// written, so the counts include every table. Each object is for one thread at a time, and blocks it.

#ifndef QUERN_BENCH_SERVICE_DATABASE_H_
#define QUERN_BENCH_SERVICE_DATABASE_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>

#include "quern/cluster_node.h"

namespace quern::bench {

struct Written {
  int64_t rows = 0;   // inserted, updated or deleted
  int64_t bytes = 0;  // of the write-ahead log
  int64_t commits = 0;
};

class SqlSession {
 public:
  virtual ~SqlSession() = default;

  // Runs a statement, which is prepared at its first use. $1, $2 .. must first occur in that order.
  // Returns the first value of the result, or 0.
  virtual int64_t Run(const std::string& sql, std::initializer_list<int64_t> parameters) = 0;
};

class Database {
 public:
  virtual ~Database() = default;

  // Makes this the state store of a node.
  virtual void Configure(ClusterNodeOptions& options) const = 0;
  virtual std::unique_ptr<SqlSession> Connect() const = 0;
  // Returns the number of sessions with which plain SQL writes.
  virtual int writers() const = 0;

  virtual void BeginCounting() = 0;
  virtual Written Counted() const = 0;
};

std::unique_ptr<Database> OpenSqlite(const std::string& folder);
std::unique_ptr<Database> StartPostgres(const std::string& folder, int writers);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_DATABASE_H_
