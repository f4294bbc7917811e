// Describes the HTTP port in OpenAPI 3.1 (https://spec.openapis.org/oas/v3.1.0). A pure function.

#ifndef QUERN_HTTP_SRC_PORT_OPENAPI_H_
#define QUERN_HTTP_SRC_PORT_OPENAPI_H_

#include <functional>
#include <string>

#include "port/exposed_api.h"

namespace quern::http {

struct OpenApiFacts {
  std::string title;
  bool needs_token = false;
  bool is_exact = false;  // as in JsonSchemas
  // Returns null for a kind that this node does not host.
  std::function<const GrainOptions*(const std::string& kind)> options_of;
};

std::string OpenApiOf(const ExposedApi& api, const OpenApiFacts& facts);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_OPENAPI_H_
