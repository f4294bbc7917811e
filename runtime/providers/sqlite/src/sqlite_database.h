// A connection to an SQLite database and its prepared statements. Errors are returned as statuses
// that name the cause and the way out.
//
//   StatusOr<std::unique_ptr<SqliteDatabase>> database = SqliteDatabase::Open("/data/state.db");
//   StatusOr<SqliteStatement> add = (*database)->Prepare("INSERT INTO t VALUES (?, ?)");
//   Status status = add->Run("a", 1);              // binds the arguments and runs the statement
//
// Not thread-safe. A database must outlive its statements.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_DATABASE_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_DATABASE_H_

#include <sqlite3.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "log_guard.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/sql.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Begins the message of a trigger that finds a repeated value. The rest is the message of an ALREADY_EXISTS.
inline constexpr char kRepeatedValueMark[] = "another grain has this ";

// Bytes to be bound as a BLOB.
struct Blob {
  std::string_view bytes;
};

class SqliteStatement {
 public:
  // Binds the arguments in order and reads the first row. Returns false if there is none. The
  // arguments must stay valid until the next Start() or Finish().
  template <typename... Values>
  StatusOr<bool> Start(const Values&... values) {
    Finish();
    [[maybe_unused]] int index = 0;
    (Bind(++index, values), ...);
    return Step();
  }

  // Runs a statement that returns no rows.
  template <typename... Values>
  Status Run(const Values&... values) {
    const Status status = Start(values...).status();
    Finish();
    return status;
  }

  // Reads the next row. Returns false if there is none.
  StatusOr<bool> Step();

  // Return a column of the current row. Views are valid until Finish().
  int64_t Number(int column) const { return sqlite3_column_int64(statement_.get(), column); }
  bool IsNull(int column) const;
  int columns() const { return sqlite3_column_count(statement_.get()); }
  std::string_view Bytes(int column) const;
  std::string Text(int column) const;  // as UTF-8, whatever the encoding of the file
  std::optional<std::string> AsText(int column) const;  // a real number keeps all its digits

  // Ends the reading of rows and resets the statement.
  void Finish();

 private:
  friend class SqliteDatabase;
  struct Finalize {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
  };

  SqliteStatement(sqlite3_stmt* statement, const std::string* path)
      : statement_(statement), path_(path) {}

  void Bind(int index, std::string_view text);
  void Bind(int index, Blob blob);
  void Bind(int index, int64_t number);
  void Bind(int index, std::optional<WallTime> time);  // nanoseconds since 1970, or NULL
  void Bind(int index, double number);
  void Bind(int /*index*/, std::monostate /*null*/) {}

  std::unique_ptr<sqlite3_stmt, Finalize> statement_;
  const std::string* path_;  // the path of the database, for error messages
  int bind_error_ = SQLITE_OK;
};

class SqliteDatabase {
 public:
  // Opens the file, and creates it if it does not exist, unless `read_only` is set. Fails with the
  // codes of SqliteStateStore::Open.
  static StatusOr<std::unique_ptr<SqliteDatabase>> Open(const std::string& path,
                                                        bool read_only = false);

  ~SqliteDatabase();

  // Protects the write-ahead log from now on (LogGuard). Call it once, after a read in WAL mode.
  Status GuardLog();

  StatusOr<SqliteStatement> Prepare(std::string_view sql);
  // Run a literal, which is prepared at its first use. Read() calls `visit` with the statement for each
  // row, until that returns false.
  template <typename Visit, typename... Values>
  Status Read(const char* sql, const Visit& visit, const Values&... values) {
    const StatusOr<SqliteStatement*> statement = PrepareOnce(sql);
    if (!statement.ok()) return statement.status();
    StatusOr<bool> more = (*statement)->Start(values...);
    while (more.value_or(false) && visit(**statement)) more = (*statement)->Step();
    (*statement)->Finish();
    return more.status();
  }
  template <typename... Values>
  Status Run(const char* sql, const Values&... values) {
    const StatusOr<SqliteStatement*> statement = PrepareOnce(sql);
    return statement.ok() ? (*statement)->Run(values...) : statement.status();
  }
  // Runs one or more statements without arguments.
  Status Execute(const std::string& sql);
  // Runs one statement whose parameters are named $1, $2 and so on. With `visit`, it must be a query, whose rows
  // that gets until it returns false.
  Status RunOfProgram(const SqlStatement& statement,
                      const std::function<bool(const SqliteStatement&)>& visit = nullptr);
  // Return the first column of the first row.
  StatusOr<int64_t> ReadNumber(std::string_view sql);
  StatusOr<std::string> ReadText(std::string_view sql);

  // Sets the check of RunWatched(), or removes it.
  void Watch(std::function<Status()> check) { check_ = std::move(check); }
  // Calls the check before `work`, and often during its statements. An error interrupts them, and is the
  // result. The caller must then roll back.
  Status RunWatched(const std::function<Status()>& work);

  // Returns true if the path no longer leads to the open file.
  bool HasMoved() const;
  // The same for the write-ahead log, after GuardLog().
  std::string MovedLogFile() const { return guard_.has_value() ? guard_->MovedFile() : ""; }

  const std::string& path() const { return path_; }
  bool in_transaction() const { return sqlite3_get_autocommit(connection_.get()) == 0; }
  int64_t changes() const { return sqlite3_changes64(connection_.get()); }
  size_t value_bytes_max() const {
    return static_cast<size_t>(sqlite3_limit(connection_.get(), SQLITE_LIMIT_LENGTH, -1));
  }

 private:
  struct Close {
    void operator()(sqlite3* connection) const { sqlite3_close(connection); }
  };

  SqliteDatabase(std::string path, sqlite3* connection)
      : path_(std::move(path)), connection_(connection) {}

  StatusOr<SqliteStatement*> PrepareOnce(const char* sql);

  const std::string path_;
  std::function<Status()> check_;
  Status checked_;                 // its last result
  std::optional<LogGuard> guard_;  // destroyed after the connection
  const std::unique_ptr<sqlite3, Close> connection_;
  std::map<const char*, SqliteStatement> prepared_;  // destroyed before the connection
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_SQLITE_DATABASE_H_
