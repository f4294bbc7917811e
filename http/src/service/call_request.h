// Turns an HTTP request into the call of a grain. The request is not trusted. Pure functions.

#ifndef QUERN_HTTP_SRC_SERVICE_CALL_REQUEST_H_
#define QUERN_HTTP_SRC_SERVICE_CALL_REQUEST_H_

#include <string>
#include <string_view>

#include "http/http.h"
#include "quern/runtime/headers.h"
#include "service/exposed_api.h"

namespace quern::admin {

// The thing that a path below /v1/ names: a message for a grain, or else a topic.
struct Route {
  const ExposedMessage* message = nullptr;
  GrainId grain = {};
  std::string topic = {};
  size_t pattern = 0;  // the index in ExposedApi::topics()
};

// Decodes each segment of the path once, after splitting it.
//   NOT_FOUND         Nothing of that name is exposed.
//   INVALID_ARGUMENT  The path, the query or the key is malformed.
StatusOr<Route> FindRoute(const ExposedApi& api, const HttpRequest& request);

struct CallRequest {
  const ExposedMessage* message = nullptr;
  GrainId grain = {};
  EncodedBody body = {};
  Headers headers = {};
  Duration timeout = {};
  bool is_tell = false;
  bool wants_protobuf = false;
};

// Reads the body and the headers. Only the trace context and the idempotency key reach the grain.
//   INVALID_ARGUMENT  One of them is malformed.
StatusOr<CallRequest> ReadCall(Route route, const HttpRequest& request, std::string_view caller,
                               Duration timeout_max);

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_CALL_REQUEST_H_
