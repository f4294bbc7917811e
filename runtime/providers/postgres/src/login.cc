#include "login.h"

#include <poll.h>

#include <chrono>
#include <utility>
#include <vector>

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

// Only libpq's blocking connect passes over a silent host, and only its asynchronous one can be interrupted.
PGconn* LogIn(const Address& address, absl::FunctionRef<Duration()> patience) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : address.parameters) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  const Time began = SystemClock().Now();
  PGconn* result = PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/0);
  if (PQstatus(result) == CONNECTION_OK || !address.has_default_connect_timeout ||
      SystemClock().Now() - began < kLoginTimesOutFrom ||
      address.shared->has_slow_login.exchange(true)) {
    return result;
  }
  PGconn* other = PQconnectStartParams(names.data(), values.data(), /*expand_dbname=*/0);
  if (AwaitLogin(other, patience)) std::swap(result, other);
  PQfinish(other);
  address.shared->has_slow_login = false;
  return result;
}

}  // namespace quern::postgres
