// Finds what the method and the path of a request name. The request is not trusted. Pure functions.

#ifndef QUERN_HTTP_SRC_PORT_ROUTE_H_
#define QUERN_HTTP_SRC_PORT_ROUTE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "port/exposed_api.h"
#include "server/http.h"

namespace quern::http {

struct Route {
  enum class To : uint8_t { kMessage, kFunction, kTopics, kHistory, kOpenApi, kFile };
  struct Topic {
    std::string name;
    size_t pattern;  // the index in ExposedApi::topics()
  };

  bool is_stream() const { return to == To::kTopics || to == To::kHistory; }
  bool is_public() const { return own != nullptr && own->options().is_public; }

  To to = To::kMessage;
  const ExposedRoute* own = nullptr;
  const ExposedMessage* message = nullptr;
  const ExposedHistory* history = nullptr;
  const internal::ExposedPart* file = nullptr;
  GrainId grain = {};  // empty with RouteOptions::key_is_caller
  std::vector<Topic> topics = {};
  HttpCall::Pairs parameters = {};  // of the path of `own`
};

// The payload of an error that has the methods which the path takes.
inline constexpr char kAllowPayload[] = "quern.allow";

// The program's own routes precede the paths of the port.
//   NOT_FOUND         Nothing of that name is exposed.
//   INVALID_ARGUMENT  The path, the query or the key is malformed, or the path takes another method.
StatusOr<Route> FindRoute(const ExposedApi& api, const HttpRequest& request);

// Returns the parameters of the path and the query, and of the body if that is a form.
//   INVALID_ARGUMENT  The query or the form is malformed.
StatusOr<HttpCall::Pairs> ParametersOf(const Route& route, const HttpRequest& request);
bool HasForm(const HttpRequest& request);

// Returns the value of the header Authorization. An EventSource cannot set one, so the token of a stream may
// stand in the query (RFC 6750, 2.3).
std::string AuthorizationOf(const HttpRequest& request, bool is_stream);

// Returns the request as the program sees it, without its body and its form.
HttpCall CallOf(const Route& route, const HttpRequest& request, std::string caller);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_ROUTE_H_
