// Writes a MetricsSnapshot in the text format of Prometheus.

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <map>

#include <absl/strings/str_cat.h>

#include "metrics/call_series.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/metric_names.h"
#include "quern/runtime/metrics.h"

namespace quern {
namespace {

constexpr double kQuantiles[] = {0.5, 0.9, 0.99, 0.999};

absl::string_view Abseil(std::string_view text) { return {text.data(), text.size()}; }

enum class Quotes : uint8_t { kKeep, kEscape };

// Escapes a help text or the value of a label. Prometheus refuses a page that is not UTF-8, so other
// bytes become text such as \xff: with U+FFFD for all of them, two labels could become the same.
std::string Escaped(std::string_view text, Quotes quotes) {
  std::string out;
  while (!text.empty()) {
    const size_t length = internal::Utf8Length(text);
    const char c = text.front();
    if (length == 0) {
      absl::StrAppend(&out, "\\\\x", absl::Hex(static_cast<unsigned char>(c), absl::kZeroPad2));
    } else if (c == '\n') {
      out += "\\n";
    } else {
      if (c == '\\' || (c == '"' && quotes == Quotes::kEscape)) out += '\\';
      out += text.substr(0, length);
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

// Writes a whole number with all its digits. Others get 15, which hides the error of a scale.
std::string Number(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  const bool whole = value == std::trunc(value) && std::abs(value) <= 0x1p64;
  char text[32];
  const auto format = whole ? std::chars_format::fixed : std::chars_format::general;
  return {text, std::to_chars(text, std::end(text), value, format, whole ? 0 : 15).ptr};
}

// Returns the help text of a metric, or "" for an unknown name.
std::string_view HelpOf(std::string_view name) {
  namespace names = metric_names;
  struct Help {
    std::string_view name;
    std::string_view text;
  };
  // The texts have these numbers.
  static_assert(kMetricSampleEvery == 64 && kWaitSampleEvery == 256 && kMailboxSampleMax == 64);
  static constexpr Help kHelp[] = {
      {names::kAsks, "Asks that were sent."},
      {names::kAskTimeouts, "Asks that timed out, by the state of the target at that time."},
      {names::kLateReplies, "Handlers of asks that ended after the asker had given up."},
      {names::kDeadLetters, "Messages that were not handled, by reason."},
      {names::kRestarts, "Restarts of actors after a failure or on request."},
      {names::kTurns, "Turns of actors. In each turn an actor handles a batch of messages."},
      {names::kRunnerStalls, "How often actors had to wait because every fiber was suspended."},
      {names::kWorkerParks, "How often a worker had nothing to do and slept."},
      {names::kStoreCalls, "Claims, saves and clears of the state of grains, by outcome."},
      {names::kStoreSeconds, "Time for which grains have waited for their state stores."},
      {names::kStoreCallsInFlight, "Calls for which grains wait at their state stores."},
      {names::kUptime, "Time since the start of the system."},
      {names::kWorkers, "Worker threads."},
      {names::kAsksInFlight, "Asks that wait for their answer."},
      {names::kRunners, "Fibers that run handlers, idle ones included."},
      {names::kParkedHandlers, "Handlers and other fibers that wait."},
      {names::kOffloadThreads, "Threads for functions that block."},
      {names::kStackBytes, "The most stack that a measured turn has used."},
      {names::kRunnerStackBytes, "The most that was used of any measured stack."},
      {names::kHandlerSeconds,
       "Time for which a handler held its worker, without its waits. Quantiles cover the life of "
       "the process. One turn in 64 is measured, so the count is that of the samples, not of the "
       "messages."},
      {names::kMailboxDepth,
       "Messages that waited when a turn began, at most 64. Quantiles cover the life of the "
       "process. One turn in 64 is measured, so the count is that of the samples. An actor "
       "whose handler is stuck begins no turn."},
      {names::kMailboxWaitSeconds,
       "Time from the arrival of a message to its handler. Quantiles cover the life of the "
       "process. One message after one turn in 256 is measured, so the count is that of the "
       "samples."},
  };
  for (const Help& help : kHelp) {
    if (help.name == name) return help.text;
  }
  return {};
}

std::string_view KindName(MetricKind kind) {
  static constexpr std::string_view kNames[] = {"counter", "gauge", "summary"};
  return kNames[static_cast<size_t>(kind)];
}

// A quantile is the upper bound of its bucket, which may be above the most that was ever counted.
double QuantileOf(const Metric& metric, double quantile) {
  const double value = static_cast<double>(metric.distribution.Quantile(quantile)) * metric.scale;
  if (metric.name != metric_names::kMailboxDepth) return value;
  return std::min(value, static_cast<double>(kMailboxSampleMax));
}

// Returns the labels of a metric without braces. One label may stand for several (kLabelSeparator).
std::string LabelsOf(const Metric& metric) {
  std::string labels;
  std::string_view values = metric.label_value;
  for (std::string_view names = metric.label; !names.empty();) {
    const size_t name_end = names.find(internal::kLabelSeparator);
    const std::string_view value =
        name_end == names.npos ? values : values.substr(0, values.find(internal::kLabelSeparator));
    absl::StrAppend(&labels, labels.empty() ? "" : ",", Abseil(names.substr(0, name_end)), "=\"",
                    Escaped(value, Quotes::kEscape), "\"");
    names = name_end == names.npos ? "" : names.substr(name_end + 1);
    values.remove_prefix(std::min(value.size() + 1, values.size()));
  }
  return labels;
}

// `more` is another label, complete with its value, or "".
void AppendSample(std::string* out, const Metric& metric, std::string_view suffix,
                  const std::string& more, double value) {
  std::string labels = LabelsOf(metric);
  if (!more.empty()) absl::StrAppend(&labels, labels.empty() ? "" : ",", more);
  if (!labels.empty()) labels = absl::StrCat("{", labels, "}");
  absl::StrAppend(out, Abseil(metric.name), Abseil(suffix), labels, " ", Number(value), "\n");
}

bool IsOfCallSeconds(const Metric& metric) {
  return metric.name == metric_names::kCallSecondsBucket ||
         metric.name == metric_names::kCallSecondsSum ||
         metric.name == metric_names::kCallSecondsCount;
}

// Writes the histogram of the calls. The buckets, the sum and the count of one message stand together.
void AppendCallSeconds(std::string* out, const std::vector<Metric>& metrics) {
  std::map<std::string_view, std::string> by_message;
  std::string_view help;
  for (const Metric& metric : metrics) {
    if (!IsOfCallSeconds(metric)) continue;
    std::string_view message = metric.label_value;
    if (metric.name == metric_names::kCallSecondsBucket) {
      message = message.substr(0, message.rfind(internal::kLabelSeparator));
      help = metric.help;
    }
    AppendSample(&by_message[message], metric, "", "", metric.value);
  }
  if (by_message.empty()) return;
  absl::StrAppend(out, "# HELP quern_call_seconds ", Escaped(help, Quotes::kKeep),
                  "\n# TYPE quern_call_seconds histogram\n");
  for (const auto& [message, lines] : by_message) *out += lines;
}

}  // namespace

std::string MetricsSnapshot::ToPrometheus() const {
  std::string out;
  std::string_view last;
  for (const Metric& metric : metrics) {
    if (IsOfCallSeconds(metric)) continue;
    if (metric.name != last) {
      const std::string_view help = metric.help.empty() ? HelpOf(metric.name) : metric.help;
      if (!help.empty()) {
        absl::StrAppend(&out, "# HELP ", Abseil(metric.name), " ", Escaped(help, Quotes::kKeep),
                        "\n");
      }
      absl::StrAppend(&out, "# TYPE ", Abseil(metric.name), " ", Abseil(KindName(metric.kind)),
                      "\n");
      last = metric.name;
    }
    if (metric.kind != MetricKind::kSummary) {
      AppendSample(&out, metric, "", "", metric.value);
      continue;
    }
    for (double quantile : kQuantiles) {
      AppendSample(&out, metric, "", absl::StrCat("quantile=\"", quantile, "\""),
                   QuantileOf(metric, quantile));
    }
    AppendSample(&out, metric, "_sum", "",
                 static_cast<double>(metric.distribution.sum()) * metric.scale);
    AppendSample(&out, metric, "_count", "", static_cast<double>(metric.distribution.count()));
  }
  AppendCallSeconds(&out, metrics);
  return out;
}

}  // namespace quern
