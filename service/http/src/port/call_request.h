// Turns an HTTP request into the call of a grain or a function. The request is not trusted. Pure functions.

#ifndef QUERN_HTTP_SRC_PORT_CALL_REQUEST_H_
#define QUERN_HTTP_SRC_PORT_CALL_REQUEST_H_

#include <string>
#include <string_view>

#include "port/key_scope.h"
#include "port/route.h"
#include "quern/runtime/headers.h"

namespace quern::http {

// It refers to the request.
struct CallRequest {
  // Returns true if the body can be read into the message itself.
  bool is_direct() const { return !is_protobuf && route.message->request.form().has_layout; }
  // Returns the bytes of the message, or fills `value` if is_direct(). Fails as PlainJson::Read().
  StatusOr<EncodedBody> ReadBody(void* value) const;

  Route route;
  std::string_view body = {};
  HttpCall::Pairs fields = {};  // from the path, the query or a form
  Headers headers = {};
  Duration timeout = {};
  Duration max_age = {};
  Budget::Holders holders = {};
  bool is_protobuf = false;
  bool is_tell = false;
  bool wants_protobuf = false;
};

// Reads all but the body. Only the trace context and the idempotency key reach a grain.
//   INVALID_ARGUMENT  A header or a parameter is malformed, or as KeyOfUnnamedCaller().
//   UNAUTHENTICATED   The route needs a caller with a name.
StatusOr<CallRequest> ReadCall(Route route, const HttpRequest& request, std::string_view caller,
                               Duration timeout_max, Admittance admittance = {});

// Returns the client whose share a request uses: its caller, or else its host.
uint16_t ClientOf(const HttpRequest& request, std::string_view caller);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_CALL_REQUEST_H_
