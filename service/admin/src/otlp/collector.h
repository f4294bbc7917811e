// Where a collector is, and what each request to it carries: the checked form of OtlpOptions.

#ifndef QUERN_ADMIN_SRC_OTLP_COLLECTOR_H_
#define QUERN_ADMIN_SRC_OTLP_COLLECTOR_H_

#include <string>

#include "quern/admin/otlp_exporter.h"
#include "quern/support/http_client.h"

namespace quern::admin::otlp {

struct Collector {
  // Checks the endpoint and the headers, and reads their file.
  //   INVALID_ARGUMENT  The message begins with the name of the option. It quotes no secret.
  static StatusOr<Collector> Of(const OtlpOptions& options);

  // Returns the URL without its query.
  std::string Url() const;

  support::HttpClient::Options http;  // the names of its headers are in lower case
  std::string authority;
  std::string target;  // the path and the query
};

}  // namespace quern::admin::otlp

#endif  // QUERN_ADMIN_SRC_OTLP_COLLECTOR_H_
