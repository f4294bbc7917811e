// Describes the HTTP port in OpenAPI 3.1 (https://spec.openapis.org/oas/v3.1.0). A pure function.

#ifndef QUERN_HTTP_SRC_SERVICE_OPENAPI_H_
#define QUERN_HTTP_SRC_SERVICE_OPENAPI_H_

#include <functional>
#include <string>

#include "service/exposed_api.h"

namespace quern::admin {

struct OpenApiFacts {
  std::string title;
  bool needs_token = false;
  // Returns false for a kind that is known to refuse idempotency keys.
  std::function<bool(const std::string& kind)> takes_keys;
};

std::string OpenApiOf(const ExposedApi& api, const OpenApiFacts& facts);

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_OPENAPI_H_
