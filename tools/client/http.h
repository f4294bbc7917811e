// One HTTP request to an admin port, on a connection of its own.
//
//   StatusOr<Endpoint> node = Endpoint::Parse("127.0.0.1:7070");
//   StatusOr<HttpResponse> ready = Fetch(*node, {.path = "/ready"});
//   if (ready.ok() && ready->status == 200) ..
//
// Thread-safe.

#ifndef QUERN_TOOLS_CLIENT_HTTP_H_
#define QUERN_TOOLS_CLIENT_HTTP_H_

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>

#include "quern/runtime/status.h"
#include "tools/client/endpoint.h"
#include "tools/client/limits.h"

namespace quern::tools {

struct HttpRequest {
  std::string path = {};                             // with the query, if there is one
  std::optional<std::string> json = std::nullopt;    // the body of a POST; without one it is a GET
  std::chrono::milliseconds timeout = kAnswerGrace;  // from the connect to the last byte
};

struct HttpResponse {
  int status = 0;
  std::string body;
};

// Sends the request and returns the response, whatever its status. Blocks the thread.
//   UNAVAILABLE          The request is guaranteed not to have been sent.
//   DEADLINE_EXCEEDED    No whole answer has come, so the outcome is unknown.
//   PERMISSION_DENIED    The socket is closed to this user or has another owner, or TLS has failed.
//   INVALID_ARGUMENT     A PEM file cannot be used.
//   FAILED_PRECONDITION  The answer is not HTTP, or is longer than kAnswerBytesMax.
StatusOr<HttpResponse> Fetch(const Endpoint& endpoint, const HttpRequest& request);

// Returns the process that listens on a Unix socket, or 0 if it is in another PID namespace. It works
// for a paused process, too. Fails as Fetch().
StatusOr<pid_t> ListenerOf(const Endpoint& endpoint);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_CLIENT_HTTP_H_
