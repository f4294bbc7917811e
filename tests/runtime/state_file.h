// A state file in a temporary folder, with its open store.

#ifndef QUERN_TESTS_RUNTIME_STATE_FILE_H_
#define QUERN_TESTS_RUNTIME_STATE_FILE_H_

#include <sqlite3.h>

#include <memory>
#include <string>

#include "quern/runtime/sqlite_state_store.h"
#include "temp_folder.h"

namespace quern::testing {

struct StateFile {
  // One process has the file, so both sides of the conformance suite hold the same store.
  StateStore& first() const { return *store; }
  StateStore& second() const { return *store; }

  void Reopen() {
    store.reset();
    store = SqliteStateStore::Open({.path = path}).value();
  }

  // Runs statements as another program would, and returns the last value or the error.
  std::string Sql(const std::string& sql) const {
    sqlite3* connection = nullptr;
    sqlite3_open(path.c_str(), &connection);
    std::string result;
    const auto note = [](void* out, int, char** values, char**) {
      *static_cast<std::string*>(out) = values[0];
      return 0;
    };
    if (sqlite3_exec(connection, sql.c_str(), note, &result, nullptr) != SQLITE_OK) {
      result = sqlite3_errmsg(connection);
    }
    sqlite3_close(connection);
    return result;
  }

  // Closes the file, and gives it the tables of the versions without rows.
  void MakeOlder() {
    store.reset();
    Sql("DROP TRIGGER grain_row_orphaned; DROP TABLE grain_row; DROP INDEX grain_state_wake; "
        "ALTER TABLE grain_state DROP has_rows; ALTER TABLE grain_state DROP wake_ns; "
        "PRAGMA user_version = 1");
  }

  const TempFolder folder;
  const std::string path = folder.path() + "/state.db";
  std::unique_ptr<SqliteStateStore> store = SqliteStateStore::Open({.path = path}).value();
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_RUNTIME_STATE_FILE_H_
