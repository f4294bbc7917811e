// The options of the HTTP port, on which browsers and other languages call grains (docs/use/http.md). The
// functions of quern/http.h say what it exposes. Plain values.

#ifndef QUERN_HTTP_OPTIONS_H_
#define QUERN_HTTP_OPTIONS_H_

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

class System;

namespace internal {
struct ExposedPart;
}

// A protocol, a route, a topic, a history or a file, from the functions of quern/http.h. Copies share it.
using Exposed = std::shared_ptr<const internal::ExposedPart>;

// A request, as HttpOptions::authenticate and the function of a route see it. The functions return "" for what
// is missing, and otherwise the first of that name.
struct HttpCall {
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  std::string_view Header(std::string_view name) const;  // in any letter case
  std::string_view Parameter(std::string_view name) const;
  std::string Cookie(std::string_view name) const;  // percent-decoded, as HttpCookie encodes it

  std::string address = {};  // of the client, or of its proxy
  GrainId grain = {};        // empty unless it calls a grain, or follows its history
  std::string message = {};  // as in the path: "Add"; "history" for a history
  std::string topic = {};    // empty unless it opens a stream of topics; may be the exposed pattern
  Pairs headers = {};        // the ?access_token= of a stream is here too, as "authorization"
  std::string method = {};   // "GET" for HEAD, too
  std::string path = {};     // as it was sent, without the query
  std::string route = {};    // as ExposeRoute() has got it; empty for the port's own paths
  Pairs parameters = {};     // decoded: those of the route's path, of the query, and of a form
  // The hook sees the name of the token or certificate, and a function what the hook has returned.
  std::string caller = {};
  std::string subject = {};  // of a verified certificate, in RFC 2253: "CN=billing,O=Shop"
  std::string body = {};     // as it was sent; the hook does not get it
  // The hook asks grains through this. It cannot use the result of ClusterNode::Start(), because the first
  // requests arrive before that returns. Null for the function of a route, which has its context.
  System* system = nullptr;
};

struct HttpOptions {
  // A HOST:PORT or unix:/PATH; empty: none. Without a host it is 127.0.0.1. For other users and other
  // machines the port needs `token_file`, `ca_file`, `authenticate` or `allow_anonymous`. Beyond this
  // machine, tokens and the hook also need `certificate_file` or `proxies`.
  std::string listen = {};
  std::vector<Exposed> expose = {};  // no variable

  // Each line of this file is a token, or "NAME: TOKEN" to name its caller. Requests must show one:
  // "Authorization: Bearer TOKEN".
  std::string token_file = {};
  // PEM files for TLS. With `ca_file`, a client's certificate from that authority counts as a token. All
  // these files are read again when they change.
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string ca_file = {};
  // Runs for each request except those for files and public routes, after the check of its token; for a stream
  // once per topic, and again every kHttpStreamRecheck. It returns the name of the caller, which grains and
  // filters find in the header kCallerHeader (call_headers.h), or the error to answer with, such as
  // UNAUTHENTICATED. It runs on several threads at once, and may block and ask. No variable.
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
  int calls_max =
      4'096;  // in flight, and half as many for one grain; further ones get the status 429
  // The common name of a client's certificate names its caller. Otherwise that caller has no name, but
  // the subject of its certificate still keeps its idempotency keys apart from those of others.
  bool callers_by_certificate = false;
  // The time between two requests on a connection. Set it above that of the load balancer.
  Duration idle_timeout = std::chrono::seconds(75);
  int threads = 0;         // that serve the connections; 0: one per worker
  std::string title = {};  // in openapi.json; empty: the name of the cluster. No variable
  // Leaves a request without a known token or certificate to `authenticate`, which sees no caller then. So users
  // can log in on a port on which services have named tokens. No variable.
  bool authenticate_without_token = false;
  // The proxies that end TLS for this port, as IP addresses or networks such as "10.0.0.0/24". No other
  // machine can show a token or log in without TLS.
  std::vector<std::string> proxies = {};
};

}  // namespace quern

#endif  // QUERN_HTTP_OPTIONS_H_
