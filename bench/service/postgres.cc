#include <libpq-fe.h>

#include <map>
#include <vector>

#include "database.h"
#include "local_postgres.h"
#include "must.h"

namespace quern::bench {
namespace {

class PostgresSession final : public SqlSession {
 public:
  explicit PostgresSession(const std::string& url) : connection_(PQconnectdb(url.c_str())) {
    if (PQstatus(connection_) != CONNECTION_OK) FailRun(PQerrorMessage(connection_));
  }
  ~PostgresSession() override { PQfinish(connection_); }

  int64_t Run(const std::string& sql, std::initializer_list<int64_t> parameters) override {
    std::string& name = prepared_[sql];
    if (name.empty()) {
      name = absl::StrCat("s", prepared_.size());
      FirstValue(PQprepare(connection_, name.c_str(), sql.c_str(), 0, nullptr), sql);
    }
    std::vector<std::string> texts;
    std::vector<const char*> values;
    texts.reserve(parameters.size());  // keeps the pointers valid
    for (const int64_t value : parameters)
      values.push_back(texts.emplace_back(std::to_string(value)).c_str());
    return FirstValue(PQexecPrepared(connection_, name.c_str(), static_cast<int>(values.size()),
                                     values.data(), nullptr, nullptr, 0),
                      sql);
  }

 private:
  int64_t FirstValue(PGresult* result, const std::string& sql) const {
    const ExecStatusType status = PQresultStatus(result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
      FailRun(sql + ": " + PQerrorMessage(connection_));
    const int64_t first =
        PQntuples(result) > 0 ? std::strtoll(PQgetvalue(result, 0, 0), nullptr, 10) : 0;
    PQclear(result);
    return first;
  }

  PGconn* const connection_;
  std::map<std::string, std::string> prepared_;
};

// A server that keeps its log, in which pg_walinspect (PostgreSQL 15) counts the records. The views
// pg_stat_* would not do: an idle session reports to them up to 10 s late.
class PostgresServer final : public Database {
 public:
  PostgresServer(const std::string& folder, int writers)
      : server_(Must(postgres::LocalPostgres::Start(
            {.folder = folder + "/postgres", .settings = {"wal_keep_size=16GB"}}))),
        writers_(writers) {
    Connect()->Run("CREATE EXTENSION pg_walinspect", {});
  }

  void Configure(ClusterNodeOptions& options) const override {
    options.state_store = server_->url();
  }
  std::unique_ptr<SqlSession> Connect() const override {
    return std::make_unique<PostgresSession>(server_->url());
  }
  int writers() const override { return writers_; }

  void BeginCounting() override { begin_ = LogPosition(); }
  Written Counted() const override {
    const int64_t end = LogPosition();
    const auto session = Connect();
    session->Run(absl::StrCat("CREATE TEMPORARY TABLE log (type, count) AS SELECT * FROM "
                              "pg_get_wal_stats('0/0'::pg_lsn + ",
                              begin_, ", '0/0'::pg_lsn + ", end, ", true)"),
                 {});
    const auto count = [&](const std::string& types) {
      return session->Run("SELECT sum(count) FROM log WHERE type ~ '" + types + "'", {});
    };
    return {.rows = count("^Heap/(INSERT|UPDATE|HOT_UPDATE|DELETE)"),
            .bytes = end - begin_,
            .commits = count("^Transaction/COMMIT")};
  }

 private:
  int64_t LogPosition() const {
    return Connect()->Run("SELECT pg_current_wal_flush_lsn() - '0/0'::pg_lsn", {});
  }

  const std::unique_ptr<postgres::LocalPostgres> server_;
  const int writers_;
  int64_t begin_ = 0;
};

}  // namespace

std::unique_ptr<Database> StartPostgres(const std::string& folder, int writers) {
  return std::make_unique<PostgresServer>(folder, writers);
}

}  // namespace quern::bench
