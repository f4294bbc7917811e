// `quern bench`: measures this machine, or one message on a running cluster.

#include <unistd.h>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <cmath>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/local_bench.h"
#include "tools/operate/message_body.h"
#include "tools/operate/output_option.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

using enum TextTable::Trait;
using std::chrono::milliseconds;

constexpr char kBenchHelp[] =
    R"(Measures the rate and the latency of one message on a cluster, or of actors on this machine.

Usage: quern bench TARGET MESSAGE [BODY] [options]
       quern bench local [options]

Examples
  quern bench local                                             tell, ask and spawn; it needs no node
  quern bench account/alice Balance                             one ask at a time
  quern bench account/test- Balance --keys 1000 --clients 64    the grains test-0 to test-999

A node sends the messages, and they have their real effects. It must allow changes
(QUERN_ADMIN_WRITABLE=yes). The exit code is 1 if an ask has failed.
)";

constexpr char kLocalHelp[] = R"(Measures tells, asks and spawns between actors in this process.

Usage: quern bench local [options]
)";

constexpr std::chrono::seconds kDurationMax{10};

std::string NanosText(uint64_t nanoseconds) {
  return MillisText(static_cast<double>(nanoseconds) / 1e6);
}

std::string LocalText(const LocalFigures& figures, const Terminal& terminal) {
  TextTable table({{"TEST"},
                   {"PER SECOND", kNumber},
                   {"P50", kNumber},
                   {"P99", kNumber},
                   {"P99.9", kNumber | kMinor}});
  table.Add({"tell", CountText(figures.tells_per_second), "", "", ""});
  table.Add({"ask", CountText(figures.asks_per_second), NanosText(figures.ask_p50_ns),
             NanosText(figures.ask_p99_ns), NanosText(figures.ask_p999_ns)});
  table.Add({"spawn", CountText(figures.spawns_per_second), "", "", ""});
  const std::string setting = "An idle actor takes " + CountText(figures.bytes_per_actor, "byte") +
                              ". One actor sent to another, with " +
                              CountText(figures.workers, "worker") + " on " + figures.processor +
                              ".";
  return table.Format(terminal) + "\n" + Paragraph("", Printable(setting), terminal.columns);
}

std::string LocalJson(const LocalFigures& figures) {
  const boost::json::object json = {{"processor", figures.processor},
                                    {"workers", figures.workers},
                                    {"tells_per_second", std::llround(figures.tells_per_second)},
                                    {"asks_per_second", std::llround(figures.asks_per_second)},
                                    {"ask_p50_ns", figures.ask_p50_ns},
                                    {"ask_p99_ns", figures.ask_p99_ns},
                                    {"ask_p999_ns", figures.ask_p999_ns},
                                    {"spawns_per_second", std::llround(figures.spawns_per_second)},
                                    {"bytes_per_actor", std::llround(figures.bytes_per_actor)}};
  return boost::json::serialize(json) + "\n";
}

int RunLocal(std::vector<std::string> arguments) {
  int workers = 0;
  milliseconds duration = std::chrono::seconds(1);
  OutputOption output;
  CommandLine line("bench local", kLocalHelp);
  line.AddDuration("--duration", "of the tells, and of the asks", kDurationMax, &duration);
  line.AddNumber("--workers", "threads; by default one per CPU", 1, 256, &workers);
  output.AddTo(line, OutputOption::Result::kRows);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;

  const StatusOr<LocalFigures> figures = MeasureLocally(workers, duration);
  if (!figures.ok()) return Fail(figures.status());
  std::cout << (output.format() == OutputFormat::kText
                    ? LocalText(*figures, Terminal::Of(STDOUT_FILENO))
                    : LocalJson(*figures));
  return kExitOk;
}

TextTable ResultTable(const v1::BenchResponse& result) {
  TextTable table({{"ANSWERED", kNumber},
                   {"FAILED", kNumber},
                   {"PER SECOND", kNumber},
                   {"P50", kNumber},
                   {"P99", kNumber},
                   {"P99.9", kNumber},
                   {"MAX", kNumber},
                   {"SENT BY"}});
  const double rate = result.took_ms() > 0 ? result.answered() * 1000 / result.took_ms() : 0;
  table.Add({CountText(result.answered()),
             {CountText(result.failed()), result.failed() > 0 ? Tone::kBad : Tone::kPlain},
             CountText(rate),
             MillisText(result.p50_ms()),
             MillisText(result.p99_ms()),
             MillisText(result.p999_ms()),
             MillisText(result.max_ms()),
             result.sent_by()});
  return table;
}

}  // namespace

int RunBench(std::vector<std::string> arguments) {
  if (!arguments.empty() && arguments.front() == "local") {
    return RunLocal({arguments.begin() + 1, arguments.end()});
  }
  v1::BenchRequest request;
  std::string body;
  int keys = 1;
  int clients = 1;
  milliseconds duration = std::chrono::seconds(1);
  Session session("bench", kBenchHelp, Session::kScoped);
  CommandLine& line = session.line();
  line.Add("TARGET", request.mutable_target());
  line.Add("MESSAGE", request.mutable_message());
  line.AddOptional("BODY", &body);
  line.AddNumber("--keys", "appends the numbers below this to the key in turn", 1, 1'000'000,
                 &keys);
  line.AddNumber("--clients", "asks that are in flight at a time", 1, 10'000, &clients);
  line.AddDuration("--duration", "at most 10s", kDurationMax, &duration);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  StatusOr<std::string> json = ReadMessageBody(body);
  if (!json.ok()) return session.Fail(json.status());
  request.set_body(*std::move(json));
  request.set_keys(static_cast<uint32_t>(keys));
  request.set_clients(static_cast<uint32_t>(clients));
  request.set_duration_ms(static_cast<uint32_t>(duration.count()));
  v1::BenchResponse response;
  if (Status status = session.Call("Bench", request, &response, duration); !status.ok()) {
    return session.Fail(status);
  }
  session.ShowResult(response, ResultTable(response).Format(session.terminal()));
  if (response.failed() == 0) return kExitOk;
  return session.Fail(absl::UnknownError(CountText(response.failed(), "ask") +
                                         " failed, the first with: " + response.first_failure()));
}

}  // namespace quern::tools
