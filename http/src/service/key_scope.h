// A grain keeps the stored replies of callers apart by their names. For a caller without a name, the port makes
// its credentials a part of its idempotency key. A pure function.

#ifndef QUERN_HTTP_SRC_SERVICE_KEY_SCOPE_H_
#define QUERN_HTTP_SRC_SERVICE_KEY_SCOPE_H_

#include <string>
#include <string_view>

#include "http/http.h"
#include "quern/runtime/status.h"

namespace quern::admin {

// Returns the key that a grain gets for a request without a name. It has a digest of the credentials, or is
// `key` if there are none. `has_passed_hook` says that HttpOptions::authenticate has allowed the request.
//   INVALID_ARGUMENT  The port cannot tell what identifies the caller.
StatusOr<std::string> KeyOfUnnamedCaller(std::string_view key, const HttpRequest& request,
                                         bool has_passed_hook);

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_KEY_SCOPE_H_
