#include "bare.h"

#include <nats/nats.h>
#include <sqlite3.h>

#include <chrono>
#include <fstream>
#include <future>
#include <memory>
#include <utility>

#include <absl/strings/str_cat.h>

#include "batch.h"
#include "connection.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using postgres::LocalPostgres;

// As many rows per commit and connections as the callers can give Quern.
constexpr int kBatch = 128;
constexpr int kRecords = 10'240;

constexpr char kPgbenchTable[] =
    "CREATE TABLE bare (key int PRIMARY KEY, revision bigint, data bytea) WITH (fillfactor = 80); "
    "INSERT INTO bare SELECT i, 0, repeat('x', 500)::bytea FROM generate_series(0, 10239) i";
constexpr char kPgbenchUpdate[] =
    "\\set first random(0, 39) * 256 + :client_id * 128\n"
    "UPDATE bare SET revision = revision + 1, data = repeat('y', 500)::bytea WHERE key BETWEEN "
    ":first AND :first + 127;\n";

void Require(bool holds, const std::string& what) {
  if (!holds) OrExit<int>(absl::UnavailableError(what + " has failed"));
}

// Calls `write` with the number of the first record of each batch, for a second.
SaveResult Repeat(int batch, const std::function<void(int first)>& write) {
  const Time began = SystemClock().Now();
  int64_t written = 0;
  for (; SystemClock().Now() - began < 1s; written += batch) {
    write(static_cast<int>(written % kRecords));
  }
  const std::chrono::duration<double> took = SystemClock().Now() - began;
  return {.per_second = static_cast<double>(written) / took.count()};
}

// One connection, with every second batch of the records.
class StatementWriter {
 public:
  StatementWriter(const LocalPostgres& server, std::string cluster, int64_t stride, int half)
      : cluster_(std::move(cluster)),
        connection_(OrExit(
            postgres::Connection::Open(OrExit(postgres::Address::Parse({.url = server.url()}))))) {
    for (int first = half * kBatch; first < kRecords; first += 2 * kBatch) {
      postgres::Calls& calls = batches_.emplace_back();
      for (int i = first; i < first + kBatch; ++i) {
        calls.push_back(std::make_unique<postgres::Call>(postgres::Call{
            .operation = postgres::Operation::kClaim,
            .claim = {.id = {"saver", absl::StrCat(1 + i * stride)}, .epoch = {.home_term = 1}}}));
      }
      postgres::OrderBatch(calls);
      Send(calls);
    }
  }

  SaveResult Run() {
    return Repeat(kBatch, [this](int first) {
      Send(batches_[static_cast<size_t>(first / kBatch) % batches_.size()]);
    });
  }

 private:
  void Send(const postgres::Calls& calls) {
    for (const auto& call : calls) call->nonce = ++nonce_;
    postgres::Arguments arguments = {
        cluster_, postgres::Bigint(static_cast<uint64_t>(calls.front()->operation))};
    postgres::AppendRecords(calls, arguments);
    const postgres::Answer answer =
        connection_->RunOften(statement_, arguments, []() -> Duration { return 1min; });
    Require(answer.outcome == postgres::Answer::Outcome::kCommitted,
            "the statement " + answer.error);
    const std::vector<StatusOr<postgres::Row>> rows = postgres::DecodeBatch(calls, answer.rows);
    for (size_t i = 0; i < calls.size(); ++i) {
      Require(rows[i].ok(), "a row");
      calls[i]->claim.revision = rows[i]->revision;
      calls[i]->operation = postgres::Operation::kWrite;
      calls[i]->schema_version = 1;
      calls[i]->data.resize(kSavedBytes, 'x');
    }
  }

  const std::string statement_ = "SELECT * FROM quern.apply($1,$2,$3,$4,$5,$6,$7,$8,$9,$10)";
  const std::string cluster_;
  const std::unique_ptr<postgres::Connection> connection_;
  std::vector<postgres::Calls> batches_;
  uint64_t nonce_ = 0;
};

}  // namespace

void MeasureBareSqlite(const Table& table) {
  sqlite3* database = nullptr;
  Require(sqlite3_open((table.folder + "/bare.db").c_str(), &database) == SQLITE_OK, "SQLite");
  const auto run = [&](const std::string& sql) {
    Require(sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK, sql);
  };
  run(absl::StrCat(
      "PRAGMA journal_mode = WAL; PRAGMA synchronous = EXTRA; CREATE TABLE bare (key "
      "INTEGER PRIMARY KEY, revision, data); WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL "
      "SELECT i + 1 FROM n LIMIT ",
      kRecords, ") INSERT INTO bare SELECT i, 0, zeroblob(500) FROM n"));
  table.Measure("SQLite", 0, "batches of 128 rows", [&] {
    return Repeat(kBatch, [&](int first) {
      run(
          absl::StrCat("UPDATE bare SET revision = revision + 1, data = zeroblob(500) WHERE key "
                       "BETWEEN ",
                       first, " AND ", first + kBatch - 1));
    });
  });
  sqlite3_close(database);
}

void MeasureBareNats(const Table& table, const std::string& url) {
  natsConnection* connection = nullptr;
  jsCtx* stream = nullptr;
  jsOptions options;
  jsOptions_Init(&options);
  options.PublishAsync.ErrHandler = [](jsCtx*, jsPubAckErr* error, void*) {
    Require(false, absl::StrCat("a write (", error->ErrText, ")"));
  };
  jsStreamConfig config;
  jsStreamConfig_Init(&config);
  const char* subjects[] = {"bare.*"};
  config.Name = "bare";
  config.Subjects = subjects;
  config.SubjectsLen = 1;
  config.MaxMsgsPerSubject = 1;
  Require(natsConnection_ConnectTo(&connection, url.c_str()) == NATS_OK &&
              natsConnection_JetStream(&stream, connection, &options) == NATS_OK &&
              js_AddStream(nullptr, stream, &config, nullptr, nullptr) == NATS_OK,
          "NATS");
  const std::string data(kSavedBytes, 'x');
  table.Measure("NATS", 0, "256 writes at a time", [&] {
    return Repeat(2 * kBatch, [&](int first) {
      for (int key = first; key < first + 2 * kBatch; ++key) {
        const std::string subject = absl::StrCat("bare.", key);
        Require(
            js_PublishAsync(stream, subject.c_str(), data.data(), kSavedBytes, nullptr) == NATS_OK,
            "a write");
      }
      Require(js_PublishAsyncComplete(stream, nullptr) == NATS_OK, "a write");
    });
  });
  jsCtx_Destroy(stream);
  natsConnection_Destroy(connection);
}

void MeasurePgbench(const Table& table, const LocalPostgres& server) {
  RunPostgresTool(server, "psql", {"-c", kPgbenchTable});
  const std::string script = table.folder + "/bare.sql";
  std::ofstream(script) << kPgbenchUpdate;
  table.Measure("PostgreSQL", 0, "`pgbench`, batches of 128 rows, 2 connections", [&] {
    SaveResult result;
    for (const std::string& line :
         RunPostgresTool(server, "pgbench", {"-n", "-c2", "-T1", "-Mprepared", "-f" + script})) {
      if (line.starts_with("tps = ")) result.per_second = std::stod(line.substr(6)) * kBatch;
    }
    return result;
  });
}

void MeasureBareStatement(const Table& table, const LocalPostgres& server,
                          const std::string& cluster, int64_t stride, const std::string& title) {
  StatementWriter one(server, cluster, stride, 0);
  StatementWriter other(server, cluster, stride, 1);
  table.Measure(title, 0, "Quern's statement, batches of 128 rows, 2 connections", [&] {
    std::future<SaveResult> beside = std::async(std::launch::async, [&] { return other.Run(); });
    const SaveResult own = one.Run();
    return SaveResult{.per_second = own.per_second + beside.get().per_second};
  });
}

std::vector<std::string> RunPostgresTool(const LocalPostgres& server, const std::string& name,
                                         std::vector<std::string> words) {
  words.insert(words.begin(), {LocalPostgres::FindProgram(name), "-h127.0.0.1",
                               absl::StrCat("-p", server.port()), "-Uquern"});
  words.emplace_back("postgres");
  const auto tool =
      support::Subprocess::Start({.command = words,
                                  .environment = {{"PGPASSWORD=" + server.password()}},
                                  .capture = support::Subprocess::Capture::kPipe});
  Require(tool != nullptr && tool->Reap().number == 0, name);
  return tool->ReadLines();
}

}  // namespace quern::bench
