// A PostgreSQL server for a test, and blocking calls of a store.

#ifndef QUERN_TESTS_POSTGRES_SERVER_H_
#define QUERN_TESTS_POSTGRES_SERVER_H_

#include <sys/stat.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../temp_folder.h"
#include "connection.h"
#include "local_postgres.h"
#include "quern/runtime/postgres_state_store.h"
#include "quern/testing/status_matchers.h"
#include "tables.h"

namespace quern::postgres {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using std::chrono_literals::operator""h;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::Not;
using testing::StatusIs;

inline constexpr Duration kPatience = 60s;

// Returns the first value of the last result as text, or the error.
inline std::string RunSql(Connection& connection, const std::string& sql) {
  const Answer answer = connection.RunScript(sql, [] { return kPatience; });
  if (answer.outcome != Answer::Outcome::kCommitted) return "error: " + answer.error;
  return answer.rows.size() == 0 ? "" : std::string(answer.rows.Bytes(0, 0));
}

// initdb takes two seconds, so the first test keeps its result in the build folder.
inline void CopyNewData(const std::string& to) {
  const std::string kept = QUERN_POSTGRES_TEMPLATE "-" +
                           std::to_string(std::hash<std::string>()(
                               LocalPostgres::FindProgram("initdb") + std::to_string(geteuid())));
  const auto copy = [](const std::string& from, const std::string& target) {
    return support::Subprocess::Start({.command = {"cp", "-a", from, target}, .search_path = true})
               ->Reap()
               .number == 0;
  };
  if (std::filesystem::exists(kept)) return (void)copy(kept, to);
  LocalPostgres::Start({.folder = to}).value()->Stop();
  const std::string own = kept + "." + std::to_string(getpid());
  std::error_code ignored;
  if (copy(to, own)) std::filesystem::rename(own, kept, ignored);
  std::filesystem::remove_all(own, ignored);  // another test was faster
}

class Server {
 public:
  explicit Server(std::vector<std::string> settings = {}, Server* primary = nullptr) {
    chmod(folder_.path().c_str(), 0711);
    if (primary == nullptr) CopyNewData(folder_.path() + "/postgres");
    server_ =
        LocalPostgres::Start({.folder = folder_.path() + "/postgres",
                              .settings = std::move(settings),
                              .primary = primary == nullptr ? nullptr : primary->server_.get()})
            .value();
  }

  LocalPostgres* operator->() { return server_.get(); }
  const std::string& folder() const { return folder_.path(); }
  std::string address() const { return "127.0.0.1:" + std::to_string(server_->port()); }

  std::unique_ptr<Connection> Connect() {
    const std::string url = server_->url() + "?target_session_attrs=any";
    return Connection::Open(Address::Parse({.url = url}).value()).value();
  }
  std::string Sql(const std::string& sql) { return RunSql(*Connect(), sql); }

  // Creates the schema with the migrations that an older version has.
  void CreateOlderSchema(const std::string& scripts) {
    EXPECT_EQ(Sql(InSchema("CREATE SCHEMA {schema};" + scripts, "quern")), "");
  }

  // Repeats the query until it has that result.
  void Await(const std::string& sql, const std::string& result) {
    const std::unique_ptr<Connection> connection = Connect();
    const Time deadline = SystemClock().Now() + kPatience;
    while (RunSql(*connection, sql) != result) ASSERT_LT(SystemClock().Now(), deadline) << sql;
  }

  // Runs one of the server's programs, and returns its exit code.
  int Run(const std::string& program, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(),
                     {LocalPostgres::FindProgram(program), "--dbname=" + server_->url()});
    return support::Subprocess::Start({.command = std::move(arguments)})->Reap().number;
  }

  std::unique_ptr<PostgresStateStore> Open(const std::string& query = "") {
    return PostgresStateStore::Open({.url = server_->url() + query}).value();
  }

 private:
  TempFolder folder_;
  std::unique_ptr<LocalPostgres> server_;
};

template <typename T, typename Start>
std::future<StatusOr<T>> Begin(const Start& start) {
  const auto promise = std::make_shared<std::promise<StatusOr<T>>>();
  std::future<StatusOr<T>> future = promise->get_future();
  start([promise](StatusOr<T> result) { promise->set_value(std::move(result)); });
  return future;
}

inline std::future<StatusOr<ClaimedState>> BeginClaim(StateStore& store, const std::string& key,
                                                      uint64_t counter = 1,
                                                      Duration timeout = kPatience) {
  return Begin<ClaimedState>(
      [&](auto done) { store.Claim({"k", key}, {0, 1, 1, counter}, timeout, done); });
}
inline ClaimedState Claim(StateStore& store, const std::string& key, uint64_t counter = 1) {
  return BeginClaim(store, key, counter).get().value();
}

inline std::future<StatusOr<StateClaim>> BeginSave(StateStore& store, const StateClaim& claim,
                                                   const std::string& data,
                                                   Duration timeout = kPatience) {
  return Begin<StateClaim>([&](auto done) { store.Save(claim, {data, 1, {}}, timeout, done); });
}
inline StatusOr<StateClaim> Save(StateStore& store, const StateClaim& claim,
                                 const std::string& data, Duration timeout = kPatience) {
  return BeginSave(store, claim, data, timeout).get();
}

// Runs `start` on the thread of a store with one connection, so that its calls form one batch.
inline void InOneBatch(PostgresStateStore& store, const std::function<void()>& start) {
  Begin<bool>([&](auto done) {
    store.Find({"k", "none"}, kPatience, [&start, done](const StatusOr<StoredState>&) {
      start();
      done(true);
    });
  }).wait();
}

}  // namespace quern::postgres

#endif  // QUERN_TESTS_POSTGRES_SERVER_H_
