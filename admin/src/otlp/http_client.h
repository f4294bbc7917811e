// Posts requests to one collector over a connection that it keeps, and waits between them. Its source
// is the only one of the exporter with Asio and Beast, which are slow to compile.
//
// One thread calls Post() and Pause(), which block it. The other functions are thread-safe.

#ifndef QUERN_ADMIN_SRC_OTLP_HTTP_CLIENT_H_
#define QUERN_ADMIN_SRC_OTLP_HTTP_CLIENT_H_

#include <functional>
#include <memory>
#include <string>

#include "otlp/collector.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::admin::otlp {

struct HttpAnswer {
  unsigned status = 0;
  std::string retry_after;   // that header, or ""
  std::string content_type;  // the same
  std::string body;
};

class HttpClient {
 public:
  // Fails as OtlpExporter::Start() does. It connects at the first request.
  static StatusOr<std::unique_ptr<HttpClient>> Make(Collector collector);
  virtual ~HttpClient() = default;

  // Posts a body of JSON.
  //   UNAVAILABLE        The connection has failed, or the answer is not HTTP.
  //   DEADLINE_EXCEEDED  There was no answer in time.
  virtual StatusOr<HttpAnswer> Post(std::string body, Duration timeout) = 0;

  // Returns after `duration`, or when `over` returns true. That is called at first and after each
  // Wake().
  virtual void Pause(Duration duration, const std::function<bool()>& over) = 0;
  virtual void Wake() = 0;

  // Makes the present call and all later ones end by then. It includes Wake().
  virtual void EndBy(Time deadline) = 0;
};

}  // namespace quern::admin::otlp

#endif  // QUERN_ADMIN_SRC_OTLP_HTTP_CLIENT_H_
