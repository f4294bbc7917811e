// A short connect_timeout passes quickly over a silent host, but never suffices for a slow one. LogIn() serves
// both. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_

#include <absl/functional/function_ref.h>
#include <libpq-fe.h>

#include "address.h"
#include "quern/runtime/clock.h"

namespace quern::postgres {

// Tries each host for the `connect_timeout`, and passes each new connection to `take`, until that returns OK.
// Where the default has run out, one thread at a time then makes second attempts of up to 20 s, while `patience`
// returns more than zero. `take` owns the connection. Blocks the thread.
//   UNAVAILABLE  The message has the error of each host.
Status LogIn(const Address& address, absl::FunctionRef<Duration()> patience,
             absl::FunctionRef<Status(PGconn*)> take);

// Returns a message of libpq on one line.
std::string OneLine(const char* text);

// Calls PQconnectdbParams() or PQconnectStartParams().
PGconn* ConnectWith(const Address::Parameters& parameters, decltype(&PQconnectdbParams) connect);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_
