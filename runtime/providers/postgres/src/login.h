// A short connect_timeout passes quickly over a silent host, but never suffices for a slow one. LogIn() serves
// both. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_

#include <absl/functional/function_ref.h>
#include <libpq-fe.h>

#include "address.h"
#include "quern/runtime/clock.h"

namespace quern::postgres {

// Tries each host for the `connect_timeout`. If its default has run out, one thread at a time makes a second
// attempt of up to 20 s, while `patience` returns more than zero. The caller owns the result, whose status says
// whether it is connected. Blocks the thread.
PGconn* LogIn(const Address& address, absl::FunctionRef<Duration()> patience);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOGIN_H_
