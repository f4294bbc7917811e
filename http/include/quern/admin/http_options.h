// The options of the HTTP port, on which browsers and other languages call grains (docs/use/http.md). The
// functions of quern/http.h say what it exposes. Plain values.

#ifndef QUERN_ADMIN_HTTP_OPTIONS_H_
#define QUERN_ADMIN_HTTP_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {

namespace internal {
struct ExposedPart;
}

// A protocol, a topic or a file, from the functions of quern/http.h. Copies share it.
using Exposed = std::shared_ptr<const internal::ExposedPart>;

// A request, as HttpOptions::authenticate sees it.
struct HttpCall {
  // Returns the first header of this name, in any letter case, or "".
  std::string_view Header(std::string_view name) const;

  std::string address = {};  // of the client, or of its proxy
  GrainId grain = {};        // empty unless it calls a grain
  std::string message = {};  // as in the path: "Add"
  std::string topic = {};    // empty unless it opens an event stream; may be the exposed pattern
  std::vector<std::pair<std::string, std::string>> headers = {};
};

struct HttpOptions {
  // A HOST:PORT or unix:/PATH; empty: none. Without a host it is 127.0.0.1. Beyond this machine the port
  // needs `token_file`, `ca_file`, `authenticate` or `allow_anonymous`.
  std::string listen = {};
  std::vector<Exposed> expose = {};  // no variable

  // Each line of this file is a token. Requests must show one: "Authorization: Bearer TOKEN".
  std::string token_file = {};
  // PEM files for TLS. With `ca_file`, a client's certificate from that authority counts as a token. All
  // these files are read again when they change.
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string ca_file = {};
  // Runs for each request except those for files, after the check of its token. It returns the name of the
  // caller, which grains and filters find in the header kCallerHeader (call_headers.h), or the error to answer
  // with, such as UNAUTHENTICATED. It runs on several threads at once, and may block and ask. No variable.
  std::function<StatusOr<std::string>(const HttpCall&)> authenticate = nullptr;
  // Serves anyone who reaches the port, for example behind a proxy that authenticates.
  bool allow_anonymous = false;
  // The origins whose pages may call, such as "https://shop.example"; "*": any, without cookies.
  std::vector<std::string> cors_origins = {};

  // How long a call waits for its reply. The header Quern-Timeout can shorten it.
  Duration timeout = std::chrono::seconds(10);
  size_t body_bytes_max = 1 << 20;  // a larger request gets the status 413
  // A further connection replaces the one that has waited longest for its client. Event streams may take
  // nine tenths. The port leaves a quarter of the process's file descriptors to the node.
  int connections_max = 16'384;
  int calls_max = 4'096;  // in flight; further ones get the status 429
};

}  // namespace quern

#endif  // QUERN_ADMIN_HTTP_OPTIONS_H_
