// An OtlpExporter sends spans to a collector of OpenTelemetry, by OTLP/HTTP with JSON
// (https://opentelemetry.io/docs/specs/otlp). A ClusterNode makes one from its `otlp_endpoint`. Other
// programs link quern::otlp and start it themselves:
//
//   auto exporter = quern::admin::OtlpExporter::Start({.endpoint = url, .service = "shop"});
//   if (!exporter.ok()) return exporter.status();
//   return quern::StartTracing(system, {.exporter = *exporter, .sample = 0.01});
//
// Spans wait in a bounded queue, and a thread of the exporter sends them in batches. A collector that
// is slow or away costs spans, which are counted, and never delays a handler. otlp_limits.h has the
// bounds. Thread-safe.

#ifndef QUERN_ADMIN_OTLP_EXPORTER_H_
#define QUERN_ADMIN_OTLP_EXPORTER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/admin/otlp_limits.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/span_exporter.h"
#include "quern/runtime/status.h"

namespace quern::admin {

struct OtlpOptions {
  // "http://HOST:4318" or "https://HOST/PATH"; HOST and HOST:PORT mean http, with the default port
  // 4318. Requests go to /v1/traces below it, unless it ends with that or `exact_endpoint` is set.
  std::string endpoint = {};
  bool exact_endpoint = false;
  // HTTP headers of each request, such as credentials. The file has one "Name: value" per line, and
  // is read once. Its headers replace those of the same name in the list.
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::string headers_file = {};
  std::string ca_file = {};  // for https, in PEM; empty: the authorities that this machine trusts

  std::string service = "quern";        // the attribute service.name
  std::vector<LogField> resource = {};  // further attributes of this process

  Duration delay = otlp_limits::kDelayDefault;
  Duration timeout = otlp_limits::kTimeoutDefault;
  Duration stop_timeout = otlp_limits::kStopTimeoutDefault;
  Logger* logger = nullptr;  // used until Stop() has returned; null: warnings to standard error
  // Sends headers, or a query, by http beyond loopback. Otherwise that is refused, because they may be secrets.
  bool allow_clear_text = false;
};

// Counts of spans.
struct OtlpStats {
  uint64_t queued = 0;  // waiting, or in the request that is under way
  uint64_t exported = 0;
  uint64_t overflowed = 0;   // dropped because the queue was full
  uint64_t rejected = 0;     // refused by the collector for good
  uint64_t undelivered = 0;  // given up after the last try, or at the stop
};

class OtlpExporter : public SpanExporter {
 public:
  // Starts the exporter's thread. The collector need not run yet.
  //   INVALID_ARGUMENT    An option is wrong, or a file cannot be read; the message names it.
  //   UNIMPLEMENTED       The endpoint needs TLS, and this build has none.
  //   RESOURCE_EXHAUSTED  There is no thread or file descriptor for it.
  static StatusOr<std::shared_ptr<OtlpExporter>> Start(OtlpOptions options);

  // Returns the URL of the requests without its query, which may hold a secret.
  virtual std::string url() const = 0;
  virtual OtlpStats stats() const = 0;
};

}  // namespace quern::admin

namespace quern::metric_names {

// A gauge and two counters, as in OtlpStats. The last has the label "reason": overflowed, rejected
// or undelivered.
inline constexpr std::string_view kSpansQueued = "quern_spans_queued";
inline constexpr std::string_view kSpansExported = "quern_spans_exported_total";
inline constexpr std::string_view kSpansDropped = "quern_spans_dropped_total";

}  // namespace quern::metric_names

#endif  // QUERN_ADMIN_OTLP_EXPORTER_H_
