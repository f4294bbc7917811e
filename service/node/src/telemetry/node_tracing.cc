#include "telemetry/node_tracing.h"

#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include "options/environment.h"
#include "options/option_errors.h"
#include "options/origins.h"
#include "quern/admin/otlp_exporter.h"
#include "quern/runtime/internal/span_attributes.h"
#include "quern/runtime/tracing.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// The variables that the specification of OpenTelemetry defines for all its libraries.
class OtelVariables {
 public:
  explicit OtelVariables(const char* const* environment) : environment_(environment) {}

  // Returns the value of OTEL_ and `name`, or "".
  std::string Get(const std::string& name) const {
    const std::string prefix = absl::StrCat("OTEL_", name, "=");
    for (const char* const* one = environment_; one != nullptr && *one != nullptr; ++one) {
      absl::string_view text = *one;
      if (absl::ConsumePrefix(&text, prefix)) return std::string(absl::StripAsciiWhitespace(text));
    }
    return "";
  }

  // Returns a setting of the exporter. That for traces precedes that for all signals.
  std::string OfExporter(const std::string& name) const {
    const std::string own = Get("EXPORTER_OTLP_TRACES_" + name);
    return own.empty() ? Get("EXPORTER_OTLP_" + name) : own;
  }

  bool AskForTraces() const {
    const std::string exporters = absl::AsciiStrToLower(Get("TRACES_EXPORTER"));
    return !OfExporter("ENDPOINT").empty() &&
           !absl::EqualsIgnoreCase(Get("SDK_DISABLED"), "true") &&
           (exporters.empty() || absl::StrContains(exporters, "otlp"));
  }

 private:
  const char* const* const environment_;
};

// Reads "key1=value1,key2=value2".
Pairs ParsePairs(const std::string& text) {
  Pairs pairs;
  for (const absl::string_view entry : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(entry, absl::MaxSplits('=', 1));
    pairs.emplace_back(
        absl::StripAsciiWhitespace(parts.first),
        support::PercentDecoded(std::string(absl::StripAsciiWhitespace(parts.second))));
  }
  return pairs;
}

// Returns the options that say who sends the spans.
admin::OtlpOptions Describe(const ClusterNodeOptions& options, const OtelVariables& otel) {
  admin::OtlpOptions otlp{.service = options.cluster};
  otlp.resource.emplace_back(span_attribute::kServiceInstanceId, options.node);
  otlp.resource.emplace_back(span_attribute::kNode, options.node);
  otlp.resource.emplace_back(span_attribute::kCluster, options.cluster);
  if (!options.datacenter.empty())
    otlp.resource.emplace_back(span_attribute::kDatacenter, options.datacenter);
  for (const auto& [name, value] : ParsePairs(otel.Get("RESOURCE_ATTRIBUTES"))) {
    if (!name.empty()) otlp.resource.emplace_back(name, value);
  }
  if (const std::string service = otel.Get("SERVICE_NAME"); !service.empty()) {
    otlp.resource.emplace_back(span_attribute::kServiceName, service);
  }
  return otlp;
}

// The variable is often set for all programs of a machine, and always_on would trace every message.
void WarnOfSampler(Logger& logger, const ClusterNodeOptions& options, const OtelVariables& otel) {
  if (options.trace_sample > 0 || otel.Get("TRACES_SAMPLER").empty()) return;
  logger.Log(LogLevel::kWarn,
             "OTEL_TRACES_SAMPLER is ignored: only traces that arrive as sampled are recorded",
             {{"advice", "Set " + OptionName("trace_sample") + "."}});
}

Status Start(System& system, const ClusterNodeOptions& options, const OtelVariables& otel,
             admin::OtlpOptions otlp) {
  otlp.headers_file = options.otlp_headers_file;
  otlp.logger = &system.logger();
  otlp.allow_clear_text = options.insecure || options.allow_clear_text_credentials;
  const auto exporter = admin::OtlpExporter::Start(std::move(otlp));
  if (!exporter.ok()) return exporter.status();
  Status started = StartTracing(system, {.exporter = *exporter, .sample = options.trace_sample});
  if (!started.ok()) return started;
  system.logger().Log(LogLevel::kInfo, "spans are exported",
                      {{"url", (*exporter)->url()}, {"trace_sample", options.trace_sample}});
  WarnOfSampler(system.logger(), options, otel);
  return absl::OkStatus();
}

// Replaces the exporter's name of an option by that of the node.
Status Renamed(const Status& status) {
  const std::string option = LeadingOption(status);
  if (option != "endpoint" && option != "headers_file") return status;
  return WithLeadingOption(status, OptionName("otlp_" + option));
}

// The headers of these variables go only to their own endpoint, because they hold credentials.
Status StartFromVariables(System& system, const ClusterNodeOptions& options,
                          const OtelVariables& otel, admin::OtlpOptions otlp) {
  if (absl::EqualsIgnoreCase(otel.OfExporter("PROTOCOL"), "grpc")) {
    return absl::UnimplementedError("the protocol is grpc, and Quern speaks only OTLP/HTTP");
  }
  otlp.endpoint = otel.OfExporter("ENDPOINT");
  otlp.exact_endpoint = !otel.Get("EXPORTER_OTLP_TRACES_ENDPOINT").empty();
  otlp.headers = ParsePairs(otel.OfExporter("HEADERS"));
  return Start(system, options, otel, std::move(otlp));
}

}  // namespace

Status StartNodeTracing(System& system, const ClusterNodeOptions& options) {
  const bool reads = options.origins != nullptr && options.origins->has_environment;
  const OtelVariables otel(reads ? environ : nullptr);
  admin::OtlpOptions otlp = Describe(options, otel);
  otlp.ca_file = otel.OfExporter("CERTIFICATE");
  if (!options.otlp_endpoint.empty()) {
    otlp.endpoint = options.otlp_endpoint;
    const Status started = Start(system, options, otel, std::move(otlp));
    return started.ok() ? started : WithOrigin(Renamed(started), options);
  }
  if (otel.AskForTraces()) {
    const Status started = StartFromVariables(system, options, otel, std::move(otlp));
    if (started.ok()) return started;
    system.logger().Log(LogLevel::kWarn,
                        "no spans are exported: the variables OTEL_EXPORTER_OTLP_* cannot be used",
                        {{"why", std::string(started.message())},
                         {"advice", "Correct them, or set " + OptionName("otlp_endpoint") + "."}});
  } else if (options.trace_sample > 0) {
    system.logger().Log(LogLevel::kWarn, "no spans are exported: no collector is named",
                        {{"advice", "Set " + OptionName("otlp_endpoint") + "."}});
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
