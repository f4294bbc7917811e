#include <sqlite3.h>

#include <deque>
#include <map>
#include <mutex>

#include "database.h"
#include "must.h"

namespace quern::bench {
namespace {

// The sums over all connections of this process. SQLite counts per connection, and an automatic extension
// is called for each one that is opened, also for those of the state store.
class SqliteCounts {
 public:
  static int OnOpen(sqlite3* connection, const char**, const sqlite3_api_routines*) {
    const std::lock_guard lock(mutex_);
    sqlite3_commit_hook(connection, OnCommit,
                        &connections_.emplace_back(Seen{connection, 0, 0, 0}));
    return SQLITE_OK;
  }

  static Written Sum(int64_t page_bytes) {
    constexpr int kFrameHeaderBytes = 24;
    const std::lock_guard lock(mutex_);
    Written sum;
    for (const Seen& seen : connections_) {
      sum.rows += seen.rows;
      sum.bytes += seen.pages * (page_bytes + kFrameHeaderBytes);
      sum.commits += seen.commits;
    }
    return sum;
  }

 private:
  struct Seen {
    sqlite3* connection;
    int64_t rows;
    int pages;
    int64_t commits;
  };

  // Runs before the pages are written, so their count lags by one commit.
  static int OnCommit(void* argument) {
    const std::lock_guard lock(mutex_);
    Seen& seen = *static_cast<Seen*>(argument);
    int unused = 0;
    sqlite3_db_status(seen.connection, SQLITE_DBSTATUS_CACHE_WRITE, &seen.pages, &unused, 0);
    seen.rows = sqlite3_total_changes(seen.connection);
    ++seen.commits;
    return 0;
  }

  static inline std::mutex mutex_;
  static inline std::deque<Seen> connections_;
};

class SqliteSession final : public SqlSession {
 public:
  explicit SqliteSession(const std::string& path) {
    Check(sqlite3_open(path.c_str(), &connection_) == SQLITE_OK, path);
    sqlite3_busy_timeout(connection_, 10'000);
    Run("PRAGMA journal_mode = WAL", {});
    Run("PRAGMA synchronous = EXTRA", {});
  }
  ~SqliteSession() override {
    for (const auto& [sql, statement] : prepared_) sqlite3_finalize(statement);
    sqlite3_close(connection_);
  }

  int64_t Run(const std::string& sql, std::initializer_list<int64_t> parameters) override {
    sqlite3_stmt*& statement = prepared_[sql];
    if (statement == nullptr) {
      Check(sqlite3_prepare_v2(connection_, sql.c_str(), -1, &statement, nullptr) == SQLITE_OK,
            sql);
    }
    int index = 0;
    for (const int64_t value : parameters) sqlite3_bind_int64(statement, ++index, value);
    const int64_t first =
        sqlite3_step(statement) == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
    Check(sqlite3_reset(statement) == SQLITE_OK, sql);  // repeats an error of the step
    return first;
  }

 private:
  void Check(bool holds, const std::string& what) const {
    if (!holds) FailRun(what + ": " + sqlite3_errmsg(connection_));
  }

  sqlite3* connection_ = nullptr;
  std::map<std::string, sqlite3_stmt*> prepared_;
};

class SqliteFile final : public Database {
 public:
  explicit SqliteFile(std::string folder) : folder_(std::move(folder)) {
    sqlite3_auto_extension(reinterpret_cast<void (*)()>(SqliteCounts::OnOpen));
  }

  void Configure(ClusterNodeOptions& options) const override { options.data = folder_; }
  std::unique_ptr<SqlSession> Connect() const override {
    return std::make_unique<SqliteSession>(folder_ + "/state.db");
  }
  int writers() const override { return 1; }  // further ones would only wait for its lock

  void BeginCounting() override {
    page_bytes_ = Connect()->Run("PRAGMA page_size", {});
    before_ = SqliteCounts::Sum(page_bytes_);
  }
  Written Counted() const override {
    const Written now = SqliteCounts::Sum(page_bytes_);
    return {now.rows - before_.rows, now.bytes - before_.bytes, now.commits - before_.commits};
  }

 private:
  const std::string folder_;
  int64_t page_bytes_ = 0;
  Written before_;
};

}  // namespace

std::unique_ptr<Database> OpenSqlite(const std::string& folder) {
  return std::make_unique<SqliteFile>(folder);
}

}  // namespace quern::bench
