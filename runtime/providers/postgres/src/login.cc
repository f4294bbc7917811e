#include "login.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

namespace quern::postgres {
namespace {

// libpq gives no code for a timeout. Before version 17 it counts whole seconds, so 2 s may end after one.
constexpr Duration kLoginTimesOutFrom = std::chrono::seconds(1);
constexpr Duration kSlowLoginMax = std::chrono::seconds(20);
// A host that has not even accepted the socket by then is down, and another may have taken over.
constexpr Duration kSlowAcceptMax = std::chrono::seconds(3);
constexpr int kLoginPollMillis = 100;

// Returns false if the attempt has neither succeeded nor failed in time.
bool AwaitLogin(PGconn* connection, absl::FunctionRef<Duration()> patience) {
  const Time began = SystemClock().Now();
  Time stepped = began;
  for (PostgresPollingStatusType step = PGRES_POLLING_WRITING;
       step != PGRES_POLLING_OK && PQstatus(connection) != CONNECTION_BAD;) {
    const Time end = PQstatus(connection) == CONNECTION_STARTED ? stepped + kSlowAcceptMax
                                                                : began + kSlowLoginMax;
    if (SystemClock().Now() >= end || patience() <= Duration::zero()) return false;
    pollfd socket{.fd = PQsocket(connection), .events = POLLIN, .revents = 0};
    if (step == PGRES_POLLING_WRITING) socket.events = POLLOUT;
    if (poll(&socket, 1, kLoginPollMillis) <= 0) continue;
    step = PQconnectPoll(connection);
    stepped = SystemClock().Now();
  }
  return true;
}

}  // namespace

PGconn* ConnectWith(const Address::Parameters& parameters, decltype(&PQconnectdbParams) connect) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : parameters) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  return connect(names.data(), values.data(), /*expand_dbname=*/0);
}

std::string OneLine(const char* text) {
  return absl::StrJoin(absl::StrSplit(text, absl::ByAnyChar(" \t\n"), absl::SkipEmpty()), " ");
}

// Only libpq's blocking connect passes over a silent host, and only its asynchronous one can be interrupted.
Status LogIn(const Address& address, absl::FunctionRef<Duration()> patience,
             absl::FunctionRef<Status(PGconn*)> take) {
  const std::vector<Address::Parameters> attempts = address.Attempts();
  std::vector<std::string> errors(attempts.size());
  const auto is_taken = [&](size_t i, PGconn* connection) {
    if (PQstatus(connection) != CONNECTION_OK) {
      errors[i] = OneLine(PQerrorMessage(connection));
      PQfinish(connection);
      return false;
    }
    const std::string host = absl::StrCat(PQhost(connection), ":", PQport(connection), ": ");
    const Status taken = take(connection);
    errors[i] = absl::StrCat(attempts.size() > 1 ? host : "", taken.message());
    return taken.ok();
  };
  std::vector<size_t> slow;
  for (size_t i = 0; i < attempts.size(); ++i) {
    const Time began = SystemClock().Now();
    PGconn* const connection = ConnectWith(attempts[i], PQconnectdbParams);
    if (PQstatus(connection) != CONNECTION_OK && SystemClock().Now() - began >= kLoginTimesOutFrom)
      slow.push_back(i);
    if (is_taken(i, connection)) return absl::OkStatus();
  }
  if (!slow.empty() && address.has_default_connect_timeout &&
      !address.shared->has_slow_login.exchange(true)) {
    const bool is_connected = std::ranges::any_of(slow, [&](size_t i) {
      PGconn* const connection = ConnectWith(attempts[i], PQconnectStartParams);
      if (AwaitLogin(connection, patience)) return is_taken(i, connection);
      PQfinish(connection);
      return false;
    });
    address.shared->has_slow_login = false;
    if (is_connected) return absl::OkStatus();
  }
  std::string error = absl::StrJoin(errors, " ");
  if (address.has_default_tls &&
      (absl::StrContains(error, "SSL") || absl::StrContains(error, "certificate"))) {
    error +=
        "; beyond loopback the default is sslmode=verify-full: give the server a certificate for "
        "its host and name its CA with ?sslrootcert=FILE in the URL, or accept an unverified "
        "server with ?sslmode=require, or clear text with ?sslmode=disable";
  }
  return absl::UnavailableError(error);
}

}  // namespace quern::postgres
