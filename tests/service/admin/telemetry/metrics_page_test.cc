// Tests MetricsSnapshot::ToPrometheus() with the metrics of all modules.

#include <sys/wait.h>

#include <cstdio>
#include <limits>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "delivery/census.h"
#include "member/cluster_report.h"
#include "quern/admin/otlp_exporter.h"
#include "quern/channel/system_channels.h"
#include "quern/channel/system_topics.h"
#include "quern/cluster_node.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/tracing.h"
#include "schedule/counters.h"

namespace quern {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

std::string PageOf(double value) {
  return MetricsSnapshot{{{.name = "a_total", .value = value}}}.ToPrometheus();
}

// Returns the metrics of a node that uses each module.
MetricsSnapshot AllMetrics() {
  const auto node = ClusterNode::Start({.log = LogLevel::kOff, .read_environment = false}).value();
  System& system = node->system();
  // The sample is 0, so the exporter never connects.
  const auto exporter = admin::OtlpExporter::Start({.endpoint = "localhost"}).value();
  EXPECT_TRUE(StartTracing(system, {.exporter = exporter, .sample = 0}).ok());
  const auto first = system.Receive<int64_t>("bad \xFE");
  const auto second = system.Receive<int64_t>("bad \xFF");
  const auto third = system.Receive<int64_t>("\"good\"\n\\ \xC3\xA4");
  const auto prices = system.topics().Subscribe<int64_t>("prices.>");
  system.Service<delivery::Census>();
  system.Service<schedule::Counters>();
  for (const Status& result : {absl::OkStatus(), absl::AbortedError("")}) {
    system.Service<cluster::ClusterReport>().OnMove({}, cluster::MoveCause::kJoin, result);
  }
  return system.Metrics();
}

TEST(MetricsPageTest, EachMetricOfEachModuleHasAHelpText) {
  const MetricsSnapshot metrics = AllMetrics();
  const std::string page = metrics.ToPrometheus();

  for (const Metric& metric : metrics.metrics) {
    EXPECT_NE(page.find("# HELP " + std::string(metric.name) + " "), page.npos) << metric.name;
  }
  for (const char* name : {"cluster_members", "grains_moved_total", "locks_held", "channel_depth",
                           "topic_depth", "work_waiting", "schedules", "spans_queued"}) {
    EXPECT_NE(page.find("# TYPE quern_" + std::string(name) + " "), page.npos) << name;
  }
}

TEST(MetricsPageTest, PromtoolAcceptsThePage) {
  if (std::system("command -v promtool >/dev/null") != 0) GTEST_SKIP() << "needs promtool";
  const std::string page = AllMetrics().ToPrometheus();

  FILE* const promtool = popen("promtool check metrics", "w");
  ASSERT_NE(promtool, nullptr);
  std::fwrite(page.data(), 1, page.size(), promtool);

  EXPECT_EQ(pclose(promtool), 0);
}

TEST(MetricsPageTest, LargeCountersKeepAllTheirDigits) {
  EXPECT_THAT(PageOf(1234567), EndsWith("a_total 1234567\n"));
  EXPECT_THAT(PageOf(9007199254740991), EndsWith("a_total 9007199254740991\n"));
  EXPECT_THAT(PageOf(86400.123456), EndsWith("a_total 86400.123456\n"));
  EXPECT_THAT(PageOf(3 * 1e-9), EndsWith("a_total 3e-09\n"));
  EXPECT_THAT(PageOf(-1e300), EndsWith("a_total -1e+300\n"));
  EXPECT_THAT(PageOf(std::numeric_limits<double>::infinity()), EndsWith("a_total +Inf\n"));
}

TEST(MetricsPageTest, LabelsThatAreNotUtf8StayDistinct) {
  const MetricsSnapshot metrics{
      {{.name = "a", .label = "k", .label_value = "\xC3\xA4\xFE", .help = "\"x\"\n\\"},
       {.name = "a", .label = "k", .label_value = "\xC3\xA4\xFF"}}};

  EXPECT_THAT(metrics.ToPrometheus(), HasSubstr(R"(# HELP a "x"\n\\)"));
  EXPECT_THAT(metrics.ToPrometheus(),
              EndsWith("a{k=\"\xC3\xA4\\\\xfe\"} 0\na{k=\"\xC3\xA4\\\\xff\"} 0\n"));
}

}  // namespace
}  // namespace quern
