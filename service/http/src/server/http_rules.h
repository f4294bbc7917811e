// The rules that the admin port and the HTTP port share. Pure functions.

#ifndef QUERN_HTTP_SRC_SERVER_HTTP_RULES_H_
#define QUERN_HTTP_SRC_SERVER_HTTP_RULES_H_

#include <string>

#include "quern/runtime/status.h"
#include "server/http.h"

namespace quern::http {

// Returns true if the header Host is empty, or names a loopback address.
bool NamesThisMachine(const std::string& host);

// Returns true if a page of another origin has made the request.
bool IsCrossOrigin(const HttpRequest& request);

// The mapping is that of google/rpc/code.proto, but a refusal by the state is a conflict.
unsigned HttpStatusOf(absl::StatusCode code);

// Returns INVALID_ARGUMENT if a certificate or its key is missing. `prefix` is that of the options.
Status CheckTlsFiles(const std::string& prefix, const ListenOptions& options);

// Returns the settings that keep the secrets of the port "admin" or "http" off the network.
std::string AdviceOnClearText(const std::string& prefix);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_HTTP_RULES_H_
