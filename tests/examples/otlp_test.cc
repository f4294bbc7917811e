// The example of the exporter's header. tests/service/admin/telemetry/otlp_test.py has the tests with a collector.

#include <string>

#include <gtest/gtest.h>

#include "quern/admin/otlp_exporter.h"
#include "quern/quern.h"
#include "quern/runtime/tracing.h"

namespace {

quern::Status Trace(quern::System& system, const std::string& url) {
  auto exporter = quern::admin::OtlpExporter::Start({.endpoint = url, .service = "shop"});
  if (!exporter.ok()) return exporter.status();
  return quern::StartTracing(system, {.exporter = *exporter, .sample = 0.01});
}

TEST(OtlpExamplesTest, AnExporterStartsWithoutItsCollector) {
  quern::System system("shop");

  EXPECT_TRUE(absl::IsInvalidArgument(Trace(system, "")));
  EXPECT_TRUE(Trace(system, "localhost").ok());  // there is no span, so it does not connect
  EXPECT_NE(system.Metrics().Find(quern::metric_names::kSpansExported), nullptr);
}

TEST(OtlpExamplesTest, OnlyAnEndpointWithoutASchemeHasThePortOfOtlp) {
  const auto url = [](const char* endpoint) {
    return quern::admin::OtlpExporter::Start({.endpoint = endpoint}).value()->url();
  };

  EXPECT_EQ(url("localhost"), "http://localhost:4318/v1/traces");
  EXPECT_EQ(url("[::1]"), "http://[::1]:4318/v1/traces");
  EXPECT_EQ(url("http://localhost"), "http://localhost/v1/traces");
}

}  // namespace
