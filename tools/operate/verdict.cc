#include "tools/operate/verdict.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <cmath>
#include <map>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include "tools/output/text.h"

namespace quern::tools {
namespace {

using Level = Verdict::Level;

std::string NameOf(Level level) {
  constexpr const char* kNames[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
  return kNames[static_cast<size_t>(level)];
}

Tone ToneOf(Level level) {
  return level == Level::kOk ? Tone::kGood : level == Level::kWarning ? Tone::kWarning : Tone::kBad;
}

std::string Sentence(const Verdict::Problem& problem) {
  const std::string& name = problem.node;
  return Printable(name.empty() || problem.text_names_node ? problem.text
                                                           : name + ": " + problem.text);
}

// Nagios takes the text behind a '|' for figures.
std::string NagiosText(const std::string& text) { return absl::StrReplaceAll(text, {{"|", "/"}}); }

std::string Label(const std::string& name, const std::string& value) {
  return name + "=\"" + absl::StrReplaceAll(Printable(value), {{"\\", "\\\\"}, {"\"", "\\\""}}) +
         "\"";
}

std::string GaugeHeader(const std::string& name, const std::string& help) {
  return "# HELP " + name + " " + help + "\n# TYPE " + name + " gauge\n";
}

}  // namespace

Level Verdict::level() const {
  Level highest = Level::kOk;
  for (const Problem& problem : problems) highest = std::max(highest, problem.level);
  return highest;
}

std::string Verdict::ToText(const Terminal& terminal) const {
  const auto entry = [&](Level severity, const std::string& text) {
    const std::string name = NameOf(severity);
    return terminal.Paint(ToneOf(severity), name) +
           Paragraph(name + ": ", text, terminal.columns).substr(name.size());
  };
  std::string text = entry(level(), Printable(summary));
  for (const Problem& problem : problems) {
    text += "\n" + entry(problem.level, Sentence(problem) + " [" + Printable(problem.id) + "]");
    if (!problem.advice.empty())
      text += Paragraph("  ", Printable(problem.advice), terminal.columns);
  }
  return text;
}

std::string Verdict::ToNagios() const {
  // An alert shows only the first line, so that has the worst problem.
  const auto worst = std::ranges::max_element(problems, {}, &Problem::level);
  std::string text = "QUERN " + NameOf(level()) + " - " +
                     NagiosText(problems.empty() ? Printable(summary) : Sentence(*worst));
  if (!figures.empty()) text += " |";
  for (const Figure& figure : figures) text += " " + figure.name + "=" + CountText(figure.value);
  text += '\n';
  for (const Problem& problem : problems) {
    const std::string advice = problem.advice.empty() ? "" : " (" + Printable(problem.advice) + ")";
    text += NagiosText(NameOf(problem.level) + ": " + Sentence(problem) + advice) + "\n";
  }
  return text;
}

std::string Verdict::ToJson() const {
  boost::json::array rows;
  for (const Problem& problem : problems) {
    rows.push_back(boost::json::object{{"severity", NameOf(problem.level)},
                                       {"id", problem.id},
                                       {"node", problem.node},
                                       {"text", problem.text},
                                       {"advice", problem.advice}});
  }
  boost::json::object result = {
      {"status", NameOf(level())}, {"cluster", cluster}, {"summary", summary}};
  for (const Figure& figure : figures) result[figure.name] = std::llround(figure.value);
  result["problems"] = std::move(rows);
  return PrintableJson(boost::json::serialize(result)) + "\n";
}

std::string Verdict::ToPrometheus() const {
  const std::string labels = "{" + Label("cluster", cluster);
  std::string text =
      GaugeHeader("quern_check_status", "0: ok, 1: warning, 2: critical, 3: unknown.") +
      "quern_check_status" + labels + "} " + std::to_string(static_cast<int>(level())) + "\n";
  for (const Figure& figure : figures) {
    const std::string name = "quern_check_" + figure.name;
    text += GaugeHeader(name, figure.help) + name + labels + "} " + CountText(figure.value) + "\n";
  }
  std::map<std::string, int> counts;  // a series may appear only once
  for (const Problem& problem : problems) {
    ++counts[labels + "," + Label("id", problem.id) + "," + Label("node", problem.node) + "," +
             Label("severity", absl::AsciiStrToLower(NameOf(problem.level))) + "}"];
  }
  if (!counts.empty()) text += GaugeHeader("quern_check_problems", "The problems of the cluster.");
  for (const auto& [series, count] : counts) {
    text += "quern_check_problems" + series + " " + std::to_string(count) + "\n";
  }
  return text;
}

}  // namespace quern::tools
