// A grain keeps the stored replies of callers apart by their names. For a caller without a name, the port makes
// its credentials a part of its idempotency key. A pure function.
//
// Without credentials, nothing but the key is the same in each retry, not even the address. So
// where strangers may call, a key must be long enough to be random.

#ifndef QUERN_HTTP_SRC_PORT_KEY_SCOPE_H_
#define QUERN_HTTP_SRC_PORT_KEY_SCOPE_H_

#include <string>
#include <string_view>

#include "quern/runtime/status.h"
#include "server/http.h"

namespace quern::http {

// How a request was let in.
struct Admittance {
  bool has_passed_hook = false;   // HttpOptions::authenticate has allowed it
  bool admits_strangers = false;  // other users could have sent it without credentials
};

// Returns the key that a grain gets for a request without a name. It has a digest of the credentials, or is
// `key` if there are none.
//   INVALID_ARGUMENT  The port cannot tell what identifies the caller, or a stranger may choose the same key.
StatusOr<std::string> KeyOfUnnamedCaller(std::string_view key, const HttpRequest& request,
                                         Admittance admittance);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_KEY_SCOPE_H_
