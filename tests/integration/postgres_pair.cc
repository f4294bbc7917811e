// A PostgreSQL server with a synchronous standby, for the cases in postgres_cases.py.
//
//   quern_postgres_pair folder=FOLDER   prints "url URL", then follows these commands, and answers "done":
//
//   kill      sends SIGKILL to each process of the primary
//   restart   starts it again
//   promote   makes the standby the primary
//
// With standby=no it runs only the primary, until it reads a line.

#include <chrono>
#include <iostream>
#include <memory>
#include <string>

#include "connection.h"
#include "local_postgres.h"
#include "options.h"

namespace quern::faults {
namespace {

using postgres::LocalPostgres;

bool RunSql(const LocalPostgres& server, const std::string& sql) {
  const auto address =
      postgres::Address::Parse({.url = server.url() + "?target_session_attrs=any"});
  const auto patience = []() -> Duration { return std::chrono::minutes(1); };
  const postgres::Answer answer =
      postgres::Connection::Open(address.value()).value()->RunScript(sql, patience);
  return answer.outcome == postgres::Answer::Outcome::kCommitted;
}

int Run(const Options& arguments) {
  const std::string folder = arguments.Text("folder");
  const auto primary = LocalPostgres::Start({.folder = folder + "/primary"});
  if (!primary.ok()) {
    std::cout << "refused " << primary.status() << std::endl;
    return 1;
  }
  LocalPostgres& first = **primary;
  if (arguments.Text("standby") == "no") {
    std::cout << "url " << first.url() << std::endl;
    std::cin.get();
    return 0;
  }
  const auto standby =
      LocalPostgres::Start({.folder = folder + "/standby", .primary = &first}).value();
  if (!RunSql(first, "ALTER SYSTEM SET synchronous_standby_names = '*'")) return 1;
  first.Stop();  // a reload would take effect at an unknown time
  if (!first.Restart().ok()) return 1;
  const std::string hosts =
      "127.0.0.1:" + std::to_string(first.port()) + ",127.0.0.1:" + std::to_string(standby->port());
  std::cout << "url " << first.url(hosts) << std::endl;
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    if (line == "kill") first.Kill();
    if (line == "restart" && !first.Restart().ok()) return 1;
    if (line == "promote" && !RunSql(*standby, "SELECT pg_promote()")) return 1;
    std::cout << "done" << std::endl;
  }
  return 0;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }
